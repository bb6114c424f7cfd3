#include "conclave/tls/self_signed.h"

#include <ctime>
#include <filesystem>
#include <memory>

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>

#include "conclave/base/check.h"
#include "conclave/base/os/file.h"
#include "conclave/tls/chain.h"
#include "conclave/tls/validity.h"

namespace conclave::tls {
namespace {

using Key = std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)>;
using Certificate = std::unique_ptr<X509, decltype(&X509_free)>;
using File = std::unique_ptr<BIO, decltype(&BIO_free)>;

// Usable if it does not expire within a day.
bool is_usable(const SelfSigned& files) {
  constexpr int kDay_s = 24 * 60 * 60;
  const Result<std::string> text = read_file(files.certificate);
  const Chain found = text ? certificates_in(*text) : Chain();
  return !found.empty() && std::filesystem::exists(files.private_key) &&
         validity_of(*found.front()).not_after > std::time(nullptr) + kDay_s;
}

void extend(X509* certificate, int kind, const std::string& value) {
  X509V3_CTX context;
  X509V3_set_ctx_nodb(&context);
  X509V3_set_ctx(&context, certificate, certificate, nullptr, nullptr, 0);
  X509_EXTENSION* extension = X509V3_EXT_conf_nid(nullptr, &context, kind, value.c_str());
  CONCLAVE_CHECK(extension != nullptr, "OpenSSL does not take an extension: " + value);
  X509_add_ext(certificate, extension, -1);
  X509_EXTENSION_free(extension);
}

std::string names_of(const std::vector<std::string>& hosts) {
  std::string names = "DNS:localhost,IP:127.0.0.1,IP:::1";
  for (const std::string& host : hosts) {
    ASN1_OCTET_STRING* address = a2i_IPADDRESS(host.c_str());
    names += (address != nullptr ? ",IP:" : ",DNS:") + host;
    ASN1_OCTET_STRING_free(address);
  }
  ERR_clear_error();
  return names;
}

Certificate certificate_of(EVP_PKEY* key, const std::vector<std::string>& hosts,
                           std::chrono::hours validity) {
  Certificate made(X509_new(), &X509_free);
  X509* certificate = made.get();
  X509_set_version(certificate, X509_VERSION_3);
  std::uint64_t serial = 0;
  RAND_bytes(reinterpret_cast<unsigned char*>(&serial), sizeof(serial));
  ASN1_INTEGER_set_uint64(X509_get_serialNumber(certificate), serial >> 1);
  X509_gmtime_adj(X509_getm_notBefore(certificate), 0);
  X509_gmtime_adj(X509_getm_notAfter(certificate), std::chrono::seconds(validity).count());
  X509_set_pubkey(certificate, key);
  X509_NAME* name = X509_get_subject_name(certificate);
  X509_NAME_add_entry_by_txt(name, "O", MBSTRING_ASC,
                             reinterpret_cast<const unsigned char*>("conclave"), -1, -1, 0);
  X509_set_issuer_name(certificate, name);
  extend(certificate, NID_basic_constraints, "critical,CA:TRUE");
  extend(certificate, NID_ext_key_usage, "serverAuth,clientAuth");
  extend(certificate, NID_subject_alt_name, names_of(hosts));
  CONCLAVE_CHECK(X509_sign(certificate, key, EVP_sha256()) > 0, "OpenSSL signs no certificate");
  return made;
}

}  // namespace

Result<SelfSigned> self_signed_in(const std::string& directory,
                                  const std::vector<std::string>& hosts,
                                  std::chrono::hours validity) {
  const SelfSigned files{directory + "/certificate.pem", directory + "/key.pem"};
  if (is_usable(files)) return files;
  std::error_code error;
  std::filesystem::create_directories(directory, error);
  if (error) return Error{Errc::io, "cannot make " + directory + ": " + error.message()};
  chmod(directory.c_str(), S_IRWXU);

  const Key key(EVP_EC_gen("P-256"), &EVP_PKEY_free);
  CONCLAVE_CHECK(key != nullptr, "OpenSSL makes no key");
  const Certificate certificate = certificate_of(key.get(), hosts, validity);
  for (const std::string* path : {&files.private_key, &files.certificate}) {
    const File file(BIO_new_file(path->c_str(), "w"), &BIO_free);
    const bool is_written =
        file != nullptr &&
        (path == &files.private_key ? PEM_write_bio_PKCS8PrivateKey(file.get(), key.get(), nullptr,
                                                                    nullptr, 0, nullptr, nullptr)
                                    : PEM_write_bio_X509(file.get(), certificate.get())) == 1 &&
        BIO_flush(file.get()) == 1;
    if (!is_written) return Error{Errc::io, "cannot write " + *path};
    chmod(path->c_str(), S_IRUSR | S_IWUSR);
  }
  return files;
}

}  // namespace conclave::tls
