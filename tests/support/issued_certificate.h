#pragma once

#include <cstddef>
#include <ctime>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "conclave/base/check.h"

namespace conclave::test {

// A certificate and its key, made for one test.
struct Issued {
  std::shared_ptr<X509> certificate;
  std::shared_ptr<EVP_PKEY> key;

  std::string pem() const {
    return written([this](BIO* out) { PEM_write_bio_X509(out, certificate.get()); });
  }
  std::string key_pem() const {
    return written([this](BIO* out) {
      PEM_write_bio_PrivateKey(out, key.get(), nullptr, nullptr, 0, nullptr, nullptr);
    });
  }
  // A revocation list of this CA.
  std::string list_that_revokes(const Issued& other) const {
    const std::shared_ptr<X509_CRL> list(X509_CRL_new(), &X509_CRL_free);
    const std::shared_ptr<ASN1_TIME> now(X509_gmtime_adj(nullptr, 0), &ASN1_TIME_free);
    X509_CRL_set_issuer_name(list.get(), X509_get_subject_name(certificate.get()));
    X509_CRL_set1_lastUpdate(list.get(), now.get());
    X509_REVOKED* entry = X509_REVOKED_new();
    X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(other.certificate.get()));
    X509_REVOKED_set_revocationDate(entry, now.get());
    X509_CRL_add0_revoked(list.get(), entry);
    X509_CRL_sign(list.get(), key.get(), EVP_sha256());
    return written([&](BIO* out) { PEM_write_bio_X509_CRL(out, list.get()); });
  }

 private:
  template <class Write>
  static std::string written(const Write& write) {
    const std::shared_ptr<BIO> out(BIO_new(BIO_s_mem()), &BIO_free);
    write(out.get());
    char* bytes = nullptr;
    const long size = BIO_get_mem_data(out.get(), &bytes);
    return {bytes, static_cast<std::size_t>(size)};
  }
};

struct ToIssue {
  std::vector<std::string> common_names{"somebody"};
  const Issued* by = nullptr;  // null: by itself
  bool is_ca = false;
  std::map<std::string, std::string> extensions{};  // as in OpenSSL's configuration files
  long begins_in_s = -3600;
  long ends_in_s = 3600;
  const Issued* with_key_of = nullptr;
  const char* digest = "SHA256";
};

inline Issued issue(ToIssue wanted) {
  static long serial = 0;
  Issued made{{X509_new(), &X509_free},
              wanted.with_key_of != nullptr
                  ? wanted.with_key_of->key
                  : std::shared_ptr<EVP_PKEY>(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"),
                                              &EVP_PKEY_free)};
  X509* certificate = made.certificate.get();
  const Issued& issuer = wanted.by != nullptr ? *wanted.by : made;
  X509_set_version(certificate, X509_VERSION_3);
  ASN1_INTEGER_set(X509_get_serialNumber(certificate), ++serial);
  X509_gmtime_adj(X509_getm_notBefore(certificate), wanted.begins_in_s);
  X509_gmtime_adj(X509_getm_notAfter(certificate), wanted.ends_in_s);
  X509_set_pubkey(certificate, made.key.get());
  for (const std::string& name : wanted.common_names) {
    X509_NAME_add_entry_by_txt(X509_get_subject_name(certificate), "CN", MBSTRING_UTF8,
                               reinterpret_cast<const unsigned char*>(name.c_str()), -1, -1, 0);
  }
  X509_set_issuer_name(certificate, X509_get_subject_name(issuer.certificate.get()));
  if (wanted.is_ca) wanted.extensions.emplace("basicConstraints", "critical,CA:TRUE");
  X509V3_CTX context{};
  X509V3_set_ctx(&context, issuer.certificate.get(), certificate, nullptr, nullptr, 0);
  for (const auto& [name, value] : wanted.extensions) {
    X509_EXTENSION* extension = X509V3_EXT_nconf(nullptr, &context, name.c_str(), value.c_str());
    CONCLAVE_CHECK(extension != nullptr, "OpenSSL does not take the extension " + name);
    X509_add_ext(certificate, extension, -1);
    X509_EXTENSION_free(extension);
  }
  X509_sign(certificate, issuer.key.get(), EVP_get_digestbyname(wanted.digest));
  return made;
}

}  // namespace conclave::test
