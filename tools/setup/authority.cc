#include "conclave/setup/authority.h"

#include <algorithm>
#include <ctime>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include "conclave/base/check.h"
#include "conclave/base/os/file.h"
#include "conclave/base/text/address_spelling.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/pem.h"
#include "conclave/base/text/url.h"
#include "conclave/tls/chain.h"
#include "conclave/tls/common_name.h"
#include "conclave/tls/validity.h"

namespace conclave::setup {
namespace {

using Certificate = std::unique_ptr<X509, decltype(&X509_free)>;
using Crl = std::unique_ptr<X509_CRL, decltype(&X509_CRL_free)>;

constexpr std::time_t kDay_s = std::time_t{24} * 60 * 60;
constexpr std::int64_t kAuthorityDays = 3650;
// Certificates are backdated, so that they are valid at once on a host whose clock is behind.
constexpr std::time_t kBackdating_s = std::time_t{60} * 60;

// Returns `parse(text)`, and remembers it. OpenSSL 3.0 takes half a millisecond for a certificate
// or a key, and `setup` looks at those of each machine many times.
template <auto parse>
const auto& cached(const std::string& text) {
  thread_local std::map<std::string, decltype(parse(text))> known;
  const auto found = known.find(text);
  return (found != known.end() ? found : known.emplace(text, parse(text)).first)->second;
}

template <class Write>
std::string written_by(Write write) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> memory(BIO_new(BIO_s_mem()), &BIO_free);
  CONCLAVE_CHECK(memory && write(memory.get()) == 1, "OpenSSL writes nothing");
  char* bytes = nullptr;
  const auto size = static_cast<std::size_t>(BIO_get_mem_data(memory.get(), &bytes));
  return {bytes, size};
}

std::string text_of(X509* certificate) {
  return written_by([&](BIO* out) { return PEM_write_bio_X509(out, certificate); });
}

void extend(X509* certificate, X509* issuer, int kind, const std::string& value) {
  X509V3_CTX context{};
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  X509_EXTENSION* extension = X509V3_EXT_conf_nid(nullptr, &context, kind, value.c_str());
  CONCLAVE_CHECK(extension != nullptr, "OpenSSL does not take an extension: " + value);
  X509_add_ext(certificate, extension, -1);
  X509_EXTENSION_free(extension);
}

Certificate unsigned_certificate(EVP_PKEY* key, const std::string& name, std::time_t not_before,
                                 std::time_t not_after) {
  Certificate made(X509_new(), &X509_free);
  std::uint64_t serial = 0;
  CONCLAVE_CHECK(made && RAND_bytes(reinterpret_cast<unsigned char*>(&serial), sizeof(serial)) == 1,
                 "OpenSSL makes no certificate");
  X509_set_version(made.get(), X509_VERSION_3);
  ASN1_INTEGER_set_uint64(X509_get_serialNumber(made.get()), serial | 1U);
  ASN1_TIME_set(X509_getm_notBefore(made.get()), not_before);
  ASN1_TIME_set(X509_getm_notAfter(made.get()), not_after);
  X509_set_pubkey(made.get(), key);
  X509_NAME_add_entry_by_NID(X509_get_subject_name(made.get()), NID_commonName, MBSTRING_UTF8,
                             reinterpret_cast<const unsigned char*>(name.c_str()), -1, -1, 0);
  extend(made.get(), made.get(), NID_subject_key_identifier, "hash");
  return made;
}

Result<std::string> sign(X509* certificate, X509* issuer, EVP_PKEY* key) {
  X509_set_issuer_name(certificate, X509_get_subject_name(issuer));
  // Pass no digest, so that OpenSSL chooses a digest that suits the key.
  if (X509_sign(certificate, key, nullptr) <= 0)
    return Error{Errc::invalid_argument, "its key cannot sign"};
  return text_of(certificate);
}

std::string alternative_names(const std::vector<std::string>& hosts) {
  std::string names;
  for (const std::string& host : hosts) {
    const bool is_address = is_bindable_host(host) && host != "localhost";
    names.append(names.empty() ? "" : ",").append(is_address ? "IP:" : "DNS:").append(host);
  }
  return names;
}

Error unreadable_key() {
  return {Errc::invalid_argument, "its key is damaged, or has a password"};
}

std::time_t start_of_validity(const std::string& name, const std::vector<std::string>& hosts,
                              const tls::RevocationList& revocations, std::time_t now) {
  tls::CertificateFacts facts{.name = name, .not_before = now - kBackdating_s};
  for (const std::string& host : hosts) facts.hosts.push_back(normalized_host(host));
  while (const std::optional<std::time_t> cutoff = tls::cutoff_of(revocations.covering(facts)))
    facts.not_before = *cutoff;
  return facts.not_before;
}

bool lists_exactly(const std::string& crl, const tls::Chain& certificates) {
  const auto* bytes = reinterpret_cast<const unsigned char*>(crl.data());
  const Crl list(d2i_X509_CRL(nullptr, &bytes, static_cast<long>(crl.size())), &X509_CRL_free);
  ERR_clear_error();
  if (!list) return false;
  const int count = std::max(sk_X509_REVOKED_num(X509_CRL_get_REVOKED(list.get())), 0);
  return std::cmp_equal(count, certificates.size()) &&
         std::ranges::all_of(certificates, [&](const auto& one) {
           X509_REVOKED* entry = nullptr;
           return X509_CRL_get0_by_serial(list.get(), &entry, X509_get0_serialNumber(one.get())) !=
                  0;
         });
}

}  // namespace

std::string certificates_of(const std::string& text) {
  std::string all;
  for (const auto& one : cached<tls::certificates_in>(text)) all += text_of(one.get());
  return all;
}

std::string new_key() {
  const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key(EVP_EC_gen("P-256"),
                                                                &EVP_PKEY_free);
  CONCLAVE_CHECK(key != nullptr, "OpenSSL makes no key");
  return written_by([&](BIO* out) {
    return PEM_write_bio_PKCS8PrivateKey(out, key.get(), nullptr, nullptr, 0, nullptr, nullptr);
  });
}

Result<std::string> self_signed_authority(const std::string& key) {
  const auto own = first_private_key(key);
  if (!own) return unreadable_key();
  const std::time_t now = std::time(nullptr);
  const Certificate made = unsigned_certificate(own.get(), kAuthorityName, now - kBackdating_s,
                                                now + kAuthorityDays * kDay_s);
  extend(made.get(), made.get(), NID_basic_constraints, "critical,CA:TRUE");
  extend(made.get(), made.get(), NID_key_usage, "critical,keyCertSign,cRLSign");
  return sign(made.get(), made.get(), own.get());
}

Result<std::string> signing_certificate(const KeyPair& authority) {
  const auto& signing_key = cached<first_private_key>(authority.key);
  if (!signing_key) return unreadable_key();
  const tls::Chain& listed = cached<tls::certificates_in>(authority.certificate);
  const auto found = std::ranges::find_if(listed, [&](const auto& one) {
    return X509_check_private_key(one.get(), signing_key.get()) == 1 &&
           X509_check_ca(one.get()) != 0;
  });
  ERR_clear_error();
  if (found == listed.end())
    return Error{Errc::invalid_argument, "ca.pem has no CA certificate for ca.key"};
  X509* const issuer = found->get();
  const std::time_t now = std::time(nullptr);
  const tls::Validity validity = tls::validity_of(*issuer);
  if (!validity.contains(now))
    return Error{Errc::invalid_argument, "its certificate " + validity.describe(now)};
  return text_of(issuer);
}

Result<KeyPair> issue(const KeyPair& authority, const std::string& name,
                      const std::vector<std::string>& hosts, std::int64_t days,
                      const tls::RevocationList& revocations) {
  const Result<std::string> signer = signing_certificate(authority);
  if (!signer) return signer.error();
  const tls::Chain parsed = tls::certificates_in(*signer);
  X509* const issuer = parsed.front().get();
  const std::time_t now = std::time(nullptr);
  const std::string key = new_key();
  const Certificate made = unsigned_certificate(
      first_private_key(key).get(), name, start_of_validity(name, hosts, revocations, now),
      std::min(now + days * kDay_s, tls::validity_of(*issuer).not_after));
  extend(made.get(), issuer, NID_basic_constraints, "critical,CA:FALSE");
  extend(made.get(), issuer, NID_key_usage, "critical,digitalSignature");
  extend(made.get(), issuer, NID_authority_key_identifier, "keyid,issuer");
  extend(made.get(), issuer, NID_ext_key_usage,
         hosts.empty() ? "clientAuth" : "serverAuth,clientAuth");
  if (!hosts.empty()) extend(made.get(), issuer, NID_subject_alt_name, alternative_names(hosts));
  const Result<std::string> text = sign(made.get(), issuer, first_private_key(authority.key).get());
  if (!text) return text.error();
  return KeyPair{*text, key};
}

Result<std::string> crl_of(const KeyPair& authority, const std::vector<std::string>& certificates,
                           const std::string& former) {
  const tls::Chain revoked = tls::certificates_in(joined(certificates, ""));
  if (lists_exactly(former, revoked)) return former;
  const Result<std::string> signer = signing_certificate(authority);
  if (!signer) return signer.error();
  const tls::Chain parsed = tls::certificates_in(*signer);
  const Crl list(X509_CRL_new(), &X509_CRL_free);
  const std::unique_ptr<ASN1_TIME, decltype(&ASN1_TIME_free)> now(
      ASN1_TIME_set(nullptr, std::time(nullptr)), &ASN1_TIME_free);
  CONCLAVE_CHECK(list && now, "OpenSSL makes no CRL");
  X509_CRL_set_version(list.get(), X509_CRL_VERSION_2);
  X509_CRL_set_issuer_name(list.get(), X509_get_subject_name(parsed.front().get()));
  X509_CRL_set1_lastUpdate(list.get(), now.get());
  X509_CRL_set1_nextUpdate(list.get(), X509_get0_notAfter(parsed.front().get()));
  for (const auto& one : revoked) {
    X509_REVOKED* const entry = X509_REVOKED_new();
    CONCLAVE_CHECK(entry != nullptr, "OpenSSL makes no entry of a CRL");
    X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(one.get()));
    X509_REVOKED_set_revocationDate(entry, now.get());
    X509_CRL_add0_revoked(list.get(), entry);
  }
  if (X509_CRL_sign(list.get(), first_private_key(authority.key).get(), nullptr) <= 0)
    return Error{Errc::invalid_argument, "its key cannot sign"};
  return written_by([&](BIO* out) { return i2d_X509_CRL_bio(out, list.get()); });
}

bool is_issued_by(const std::string& authority, const KeyPair& pair, const std::string& name,
                  const std::string& host) {
  const tls::Chain& shown = cached<tls::certificates_in>(pair.certificate);
  const auto& key = cached<first_private_key>(pair.key);
  const tls::Chain& issuers = cached<tls::certificates_in>(authority);
  if (shown.empty() || !key) return false;
  X509* const own = shown.front().get();
  const bool is_sound = X509_check_private_key(own, key.get()) == 1 &&
                        tls::common_name(*own) == name &&
                        (host.empty() || tls::is_for_host(*own, host)) &&
                        std::ranges::any_of(issuers, [&](const auto& one) {
                          return X509_verify(own, X509_get0_pubkey(one.get())) == 1;
                        });
  ERR_clear_error();
  return is_sound;
}

bool share_authority(const std::string& one, const std::string& other) {
  const tls::Chain& some = cached<tls::certificates_in>(one);
  const auto is_same = [](const auto& a, const auto& b) { return X509_cmp(a.get(), b.get()) == 0; };
  return std::ranges::find_first_of(some, cached<tls::certificates_in>(other), is_same) !=
         some.end();
}

std::string installed_client(const std::string& ca_path, const std::string& certificate_path) {
  const auto name_in = [](const auto& path) {
    return tls::common_name(read_file(path).value_or(""));
  };
  if (!certificate_path.ends_with("/etc/conclave/client.pem")) return "";
  return name_in(ca_path) == kAuthorityName ? name_in(certificate_path) : "";
}

}  // namespace conclave::setup
