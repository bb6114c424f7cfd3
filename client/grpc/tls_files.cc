#include "conclave/client/grpc/tls_files.h"

#include <algorithm>
#include <cstdint>
#include <ctime>
#include <filesystem>
#include <memory>
#include <system_error>
#include <utility>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "conclave/base/os/file.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/pem.h"
#include "conclave/base/text/saved_text.h"

namespace conclave::client {
namespace {

auto first_certificate(const std::string& text) {
  return first_in_pem(text, PEM_read_bio_X509_AUX, X509_free);
}

Error unusable(const std::string& path, const std::string& why) {
  return {Errc::io, formatted("the TLS file {} {}", path, why)};
}

enum class PemKind : std::uint8_t { certificate, private_key };

Error lacks(const std::string& path, const std::string& text, PemKind kind) {
  const auto has = [&text](const char* part) { return text.contains(part); };
  const bool wants_key = kind == PemKind::private_key;
  const std::string wanted = wants_key ? "private key" : "certificate";
  if (!has("-----BEGIN")) {
    return unusable(path,
                    "is not in PEM form; save it as UTF-8, or convert a DER file with: openssl " +
                        std::string(wants_key ? "pkey" : "x509") + " -inform der");
  }
  if (wants_key && has("ENCRYPTED")) {
    return unusable(path, "is encrypted; take the password off with: openssl pkey");
  }
  if (has(wants_key ? "PRIVATE KEY-----" : "CERTIFICATE-----")) {
    return unusable(path, "has a damaged " + wanted);
  }
  return unusable(path, "has no " + wanted);
}

std::optional<Error> problem_of(const TlsOptions& files, const TlsTexts& texts) {
  if (!files.ca_file.empty() && !first_certificate(texts.authorities)) {
    return lacks(files.ca_file, texts.authorities, PemKind::certificate);
  }
  if (files.cert_file.empty()) return std::nullopt;
  const auto certificate = first_certificate(texts.certificate);
  if (!certificate) return lacks(files.cert_file, texts.certificate, PemKind::certificate);
  const auto key = first_private_key(texts.key);
  if (!key) return lacks(files.key_file, texts.key, PemKind::private_key);
  const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> context(SSL_CTX_new(TLS_client_method()),
                                                                  SSL_CTX_free);
  std::optional<Error> problem;
  if (X509_check_private_key(certificate.get(), key.get()) != 1) {
    problem = unusable(files.key_file, "is not the key of the certificate " + files.cert_file);
  } else if (context && SSL_CTX_use_certificate(context.get(), certificate.get()) != 1) {
    const char* const reason = ERR_reason_error_string(ERR_peek_last_error());
    problem = unusable(files.cert_file, "is refused by OpenSSL: " +
                                            std::string(reason != nullptr ? reason : "too weak"));
  }
  ERR_clear_error();
  return problem;
}

// "has expired", "is not valid yet", or empty.
std::string time_fault(const std::string& certificate_text) {
  const auto certificate = first_certificate(certificate_text);
  if (!certificate) return {};
  if (X509_cmp_current_time(X509_get0_notAfter(certificate.get())) < 0) return "has expired";
  if (X509_cmp_current_time(X509_get0_notBefore(certificate.get())) > 0) return "is not valid yet";
  return {};
}

// `texts` holds the previous contents, which are reused for a pipe: it can be read only once.
Result<TlsTexts> read_texts(const TlsOptions& files, TlsTexts texts) {
  for (const auto& [path, text] :
       {std::pair(&files.ca_file, &texts.authorities),
        std::pair(&files.cert_file, &texts.certificate), std::pair(&files.key_file, &texts.key)}) {
    std::error_code unknown;
    if (path->empty() || (!text->empty() && std::filesystem::is_other(*path, unknown))) continue;
    const Result<std::string> bytes = read_file(*path);
    if (!bytes && bytes.error().code == Errc::io &&
        !std::filesystem::is_directory(*path, unknown)) {
      return bytes.error();
    }
    *text = bytes ? saved_text(*bytes) : "";
    if (text->empty()) return Error{Errc::io, *path + ": cannot be read, or is empty"};
  }
  return texts;
}

}  // namespace

std::string expiry_warning(const std::string& cert_file) {
  constexpr std::time_t kWarningTime_s = std::time_t{30} * 24 * 60 * 60;
  std::error_code unknown;
  if (!std::filesystem::is_regular_file(cert_file, unknown)) return {};
  const Result<std::string> bytes = read_file(cert_file);
  const auto certificate = first_certificate(bytes ? saved_text(*bytes) : "");
  std::tm begin{};
  std::tm end{};
  if (!certificate || ASN1_TIME_to_tm(X509_get0_notBefore(certificate.get()), &begin) != 1 ||
      ASN1_TIME_to_tm(X509_get0_notAfter(certificate.get()), &end) != 1) {
    return {};
  }
  const std::time_t left_s = timegm(&end) - std::time(nullptr);
  if (left_s >= std::min(kWarningTime_s, (timegm(&end) - timegm(&begin)) / 4)) return {};
  return "the certificate " + cert_file + (left_s < 0 ? " has expired at " : " expires at ") +
         utc_text(timegm(&end));
}

Result<TlsFiles> TlsFiles::read(TlsOptions options) {
  if (options.cert_file.empty() != options.key_file.empty()) {
    return Error{Errc::invalid_argument,
                 "a client certificate and its key are given both or not at all"};
  }
  TlsFiles files(std::move(options));
  Result<TlsTexts> texts = read_texts(files.options_, {});
  if (!texts) return texts.error();
  files.read_ = *std::move(texts);
  files.problem_ = problem_of(files.options_, files.read_);
  if (!files.problem_) files.texts_ = files.read_;
  return files;
}

bool TlsFiles::refresh() {
  Result<TlsTexts> texts = read_texts(options_, read_);
  if (!texts) {
    problem_ = texts.error();
    return false;
  }
  if (*texts == read_ && !problem_) return false;
  read_ = *std::move(texts);
  problem_ = problem_of(options_, read_);
  const std::string fault = time_fault(read_.certificate);
  if (!problem_ && !fault.empty() && !texts_.certificate.empty() &&
      time_fault(texts_.certificate).empty()) {
    problem_ = unusable(options_.cert_file, fault + ", so the former certificate stays in use");
  }
  if (problem_ || read_ == texts_) return false;
  texts_ = read_;
  return true;
}

std::string TlsFiles::suspicion(std::string_view failure) const {
  if (problem_) return problem_->message;
  if (failure.ends_with("certificate verify failed")) {
    return "the server's certificate has expired, or is from no authority in " +
           (options_.ca_file.empty() ? "this system's list" : options_.ca_file);
  }
  if (failure.ends_with("alert handshake failure") || failure.ends_with("wrong curve")) {
    return "the server may want a client certificate, or be limited to TLS 1.2 with a curve or "
           "cipher "
           "that this client does not offer: allow TLS 1.3 there, or give it an RSA or P-256 key";
  }
  const auto certificate = first_certificate(texts_.certificate);
  // In TLS 1.3, a server refuses a client only after the client has finished its handshake.
  // Recent releases of gRPC report the server's alert as corrupted data.
  const bool is_closed = failure.ends_with("Endpoint read failed") ||
                         failure.ends_with("Unwrap failed (TSI_DATA_CORRUPTED)") ||
                         failure.ends_with("Connection reset by peer") ||
                         failure.ends_with("Socket closed") || failure.ends_with("Broken pipe");
  if (!certificate) return is_closed ? "the server may want a client certificate" : "";
  if (const std::string fault = time_fault(texts_.certificate); !fault.empty()) {
    return formatted("the certificate {} {}", options_.cert_file, fault);
  }
  if ((X509_get_extended_key_usage(certificate.get()) & (XKU_ANYEKU | XKU_SSL_CLIENT)) == 0) {
    return "the certificate " + options_.cert_file + " is not for clients: it lacks clientAuth";
  }
  return is_closed ? "the server may have refused the certificate " + options_.cert_file : "";
}

}  // namespace conclave::client
