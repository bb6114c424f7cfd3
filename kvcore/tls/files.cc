#include "conclave/tls/files.h"

#include <utility>

#include <openssl/x509.h>

#include "conclave/base/os/file.h"
#include "conclave/base/text/pem.h"

namespace conclave::tls {
namespace {

Result<std::string> read_tls_file(const std::string& path) {
  if (path.empty()) return std::string();
  Result<std::string> content = conclave::read_file(path);
  if (!content && content.error().code == Errc::io) return content.error();
  // An empty text would stand for a file that is not named.
  if (!content || content->empty()) return Error{Errc::io, "cannot read the TLS file " + path};
  return content;
}

auto certificate_in(const std::string& text) {
  return first_in_pem(text, PEM_read_bio_X509, X509_free);
}

// Checks the files, because gRPC would start with unusable ones and then refuse every connection.
Result<void> check(const Files& files, const Pem& pem) {
  const auto failure = [](const std::string& path, const std::string& why) {
    return Error{Errc::io, "TLS file " + path + " holds no " + why};
  };
  if (!pem.trusted_ca.empty() && certificate_in(pem.trusted_ca) == nullptr) {
    return failure(files.trusted_ca, "certificate");
  }
  if (pem.certificate.empty() && pem.private_key.empty()) return {};
  const auto certificate = certificate_in(pem.certificate);
  if (certificate == nullptr) return failure(files.certificate, "certificate");
  const auto key = first_private_key(pem.private_key);
  if (key == nullptr) {
    return failure(files.private_key, "private key that can be read without a password");
  }
  if (X509_check_private_key(certificate.get(), key.get()) != 1) {
    return failure(files.private_key, "key of the certificate in " + files.certificate);
  }
  return {};
}

}  // namespace

Files Files::for_dialling() const {
  Files files = *this;
  if (client_certificate.empty()) return files;
  files.certificate = client_certificate;
  files.private_key = client_private_key;
  files.shared = shared_for_dialling;
  return files;
}

Result<Pem> read_pem(const Files& files) {
  Pem pem;
  for (const auto& [path, into] :
       {std::pair(&files.certificate, &pem.certificate),
        std::pair(&files.private_key, &pem.private_key),
        std::pair(&files.trusted_ca, &pem.trusted_ca), std::pair(&files.revoked, &pem.revoked)}) {
    Result<std::string> content = read_tls_file(*path);
    if (!content) return std::move(content).error();
    *into = *std::move(content);
  }
  if (Result<void> usable = check(files, pem); !usable) return usable.error();
  return pem;
}

}  // namespace conclave::tls
