#include "conclave/tls/chain.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <string_view>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "conclave/base/text/letter_case.h"
#include "conclave/tls/validity.h"

namespace conclave::tls {
namespace {

using Path = std::vector<X509*>;  // from the certificate in question to the trusted one

// Excludes MD5, SHA-1, and RSA below 1024 bits.
constexpr int kSecurityBitsMin = 80;
// These limits bound the work that an untrusted peer can cause, as in Go.
constexpr int kKeyBitsMax = 8192;
constexpr int kIssuersTriedMax = 100;

bool has_unknown_critical_extension(const X509* certificate) {
  constexpr std::array kKnown{NID_key_usage,          NID_ext_key_usage,
                              NID_basic_constraints,  NID_subject_alt_name,
                              NID_name_constraints,   NID_certificate_policies,
                              NID_policy_mappings,    NID_policy_constraints,
                              NID_inhibit_any_policy, NID_crl_distribution_points};
  for (int i = 0; i < X509_get_ext_count(certificate); ++i) {
    X509_EXTENSION* extension = X509_get_ext(certificate, i);
    const int kind = OBJ_obj2nid(X509_EXTENSION_get_object(extension));
    if (X509_EXTENSION_get_critical(extension) == 1 && std::ranges::count(kKnown, kind) == 0) {
      return true;
    }
  }
  return false;
}

// Makes the checks that apply to every certificate of a path, including the trusted certificate.
int check_certificate(X509* certificate, bool is_trusted, Purpose purpose, std::time_t now) {
  const bool is_malformed = (X509_get_extension_flags(certificate) & EXFLAG_INVALID) != 0;
  const EVP_PKEY* key = X509_get0_pubkey(certificate);
  if (is_malformed || key == nullptr || (!is_trusted && EVP_PKEY_get_bits(key) > kKeyBitsMax)) {
    return X509_V_ERR_CERT_REJECTED;
  }
  if (EVP_PKEY_get_security_bits(key) < kSecurityBitsMin) return X509_V_ERR_EE_KEY_TOO_SMALL;
  if (has_unknown_critical_extension(certificate)) return X509_V_ERR_UNHANDLED_CRITICAL_EXTENSION;
  const Validity validity = validity_of(*certificate);
  if (now < validity.not_before) return X509_V_ERR_CERT_NOT_YET_VALID;
  if (now > validity.not_after) return X509_V_ERR_CERT_HAS_EXPIRED;
  // A certificate without the extension has all usages.
  const std::uint32_t usages =
      XKU_ANYEKU | (purpose == Purpose::client ? XKU_SSL_CLIENT : XKU_SSL_SERVER);
  return (X509_get_extended_key_usage(certificate) & usages) != 0 ? X509_V_OK
                                                                  : X509_V_ERR_INVALID_PURPOSE;
}

// Checks that path[at] signed path[at - 1], and may act as a CA for all earlier certificates.
int check_issuer(const Path& path, std::size_t at) {
  X509* issuer = path[at];
  // An issuer without basic constraints is accepted only if the operator lists it as trusted. It
  // must also be of version 1, which has no extensions, or otherwise claim to sign certificates.
  // Otherwise a client whose own certificate is trusted could issue certificates for any user.
  const bool is_old_root = at + 1 == path.size() && (X509_get_version(issuer) < X509_VERSION_3 ||
                                                     X509_check_ca(issuer) != 0);
  if (!is_old_root && (X509_get_extension_flags(issuer) & EXFLAG_CA) == 0) {
    return X509_V_ERR_INVALID_CA;
  }
  if ((X509_get_key_usage(issuer) & KU_KEY_CERT_SIGN) == 0) return X509_V_ERR_KEYUSAGE_NO_CERTSIGN;
  const long between_max = X509_get_pathlen(issuer);
  if (between_max >= 0 && static_cast<long>(at) - 1 > between_max) {
    return X509_V_ERR_PATH_LENGTH_EXCEEDED;
  }
  int bits = 0;
  if (X509_get_signature_info(path[at - 1], nullptr, nullptr, &bits, nullptr) != 1 ||
      bits < kSecurityBitsMin) {
    return X509_V_ERR_CA_MD_TOO_WEAK;
  }
  if (X509_verify(path[at - 1], X509_get0_pubkey(issuer)) != 1) {
    return X509_V_ERR_CERT_SIGNATURE_FAILURE;
  }
  const std::unique_ptr<NAME_CONSTRAINTS, decltype(&NAME_CONSTRAINTS_free)> constraints(
      static_cast<NAME_CONSTRAINTS*>(
          X509_get_ext_d2i(issuer, NID_name_constraints, nullptr, nullptr)),
      &NAME_CONSTRAINTS_free);
  for (std::size_t i = 0; constraints != nullptr && i < at; ++i) {
    const int fault = NAME_CONSTRAINTS_check(path[i], constraints.get());
    if (fault != X509_V_OK) return fault;
  }
  return X509_V_OK;
}

bool has_valid_policies(const Path& path) {
  STACK_OF(X509)* certificates = sk_X509_new_null();
  for (X509* each : path) sk_X509_push(certificates, each);
  STACK_OF(ASN1_OBJECT)* accepted = sk_ASN1_OBJECT_new_null();
  sk_ASN1_OBJECT_push(accepted, OBJ_nid2obj(NID_any_policy));
  X509_POLICY_TREE* tree = nullptr;
  int is_explicit = 0;
  const int result = X509_policy_check(&tree, &is_explicit, certificates, accepted, 0);
  X509_policy_tree_free(tree);
  sk_ASN1_OBJECT_free(accepted);
  sk_X509_free(certificates);
  return result == X509_PCY_TREE_VALID;
}

// Starts at the trusted end, so that no key is used before a trusted key has vouched for it.
ChainVerdict verify_path(const Path& path, Purpose purpose, std::time_t now) {
  std::time_t valid_until = std::numeric_limits<std::time_t>::max();
  for (std::size_t at = path.size(); at-- > 0;) {
    int fault = check_certificate(path[at], at + 1 == path.size(), purpose, now);
    if (fault == X509_V_OK && at > 0) fault = check_issuer(path, at);
    if (fault != X509_V_OK) return {fault};
    valid_until = std::min(valid_until, validity_of(*path[at]).not_after);
  }
  if (!has_valid_policies(path)) return {X509_V_ERR_NO_EXPLICIT_POLICY};
  return {X509_V_OK, valid_until};
}

// Tries every certificate path whose subject and issuer names match, until a path is valid.
struct PathSearch {
  const Chain& shown;
  const Chain& trusted;
  const Purpose purpose;
  const std::time_t now;
  Path path;
  int issuers_tried = 0;
  ChainVerdict verdict{X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY};

  bool completes_path() {
    for (const Chain* issuers : {&trusted, &shown}) {
      for (const auto& issuer : *issuers) {
        if (!may_follow(issuer.get())) continue;
        if (++issuers_tried > kIssuersTriedMax) return false;
        path.push_back(issuer.get());
        if (issuers == &trusted) verdict = verify_path(path, purpose, now);
        if (issuers == &trusted ? verdict.fault == X509_V_OK : completes_path()) return true;
        path.pop_back();
      }
    }
    return false;
  }
  bool may_follow(const X509* issuer) const {
    return X509_NAME_cmp(X509_get_issuer_name(path.back()), X509_get_subject_name(issuer)) == 0 &&
           std::ranges::none_of(path,
                                [&](const X509* each) { return X509_cmp(each, issuer) == 0; });
  }
};

std::string_view bytes_in(const ASN1_STRING* text) {
  return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(text)),
          static_cast<std::size_t>(ASN1_STRING_length(text))};
}

}  // namespace

Chain certificates_in(const std::string& pem) {
  Chain found;
  BIO* text = BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size()));
  while (X509* next = PEM_read_bio_X509(text, nullptr, nullptr, nullptr)) {
    found.emplace_back(next, &X509_free);
  }
  BIO_free(text);
  ERR_clear_error();  // OpenSSL reports the end of the input as an error
  return found;
}

ChainVerdict verify_chain(const Chain& shown, const Chain& trusted, Purpose purpose,
                          std::time_t now) {
  if (shown.empty()) return {X509_V_ERR_CERT_REJECTED};
  PathSearch search{shown, trusted, purpose, now, {shown.front().get()}};
  const auto is_same = [&](const auto& each) { return X509_cmp(each.get(), search.path[0]) == 0; };
  ERR_set_mark();  // paths that fail leave errors, which a handshake would take for its own
  if (std::ranges::any_of(trusted, is_same)) {
    search.verdict = verify_path(search.path, purpose, now);
  } else {
    search.completes_path();
  }
  ERR_pop_to_mark();
  return search.verdict;
}

std::string flaw_of(const Chain& certificates) {
  for (const auto& each : certificates) {
    if (X509_get_version(each.get()) >= X509_VERSION_3 && X509_check_ca(each.get()) != 0 &&
        (X509_get_extension_flags(each.get()) & EXFLAG_BCONS) == 0) {
      return "a CA certificate without basic constraints";
    }
    if (ASN1_STRING_type(X509_get0_serialNumber(each.get())) == V_ASN1_NEG_INTEGER) {
      return "a certificate with a negative serial number";
    }
  }
  return "";
}

// X509_check_host() would refuse a wildcard before a single label, as in *.local.
bool fits_dns_name(std::string_view pattern, std::string_view host) {
  if (host.ends_with('.')) host.remove_suffix(1);
  if (const std::size_t dot = host.find('.');
      pattern.starts_with("*.") && dot != 0 && dot != std::string_view::npos) {
    pattern.remove_prefix(1);
    host.remove_prefix(dot);
  }
  return lower_cased(pattern) == lower_cased(host);
}

bool is_for_host(const x509_st& certificate, const std::string& host) {
  const bool has_brackets = host.starts_with('[') && host.ends_with(']');
  const std::unique_ptr<ASN1_OCTET_STRING, decltype(&ASN1_OCTET_STRING_free)> address(
      a2i_IPADDRESS((has_brackets ? host.substr(1, host.size() - 2) : host).c_str()),
      &ASN1_OCTET_STRING_free);
  const std::unique_ptr<GENERAL_NAMES, decltype(&GENERAL_NAMES_free)> names(
      static_cast<GENERAL_NAMES*>(
          X509_get_ext_d2i(&certificate, NID_subject_alt_name, nullptr, nullptr)),
      &GENERAL_NAMES_free);
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME& name = *sk_GENERAL_NAME_value(names.get(), i);
    const bool fits =
        address != nullptr
            ? name.type == GEN_IPADD && bytes_in(name.d.iPAddress) == bytes_in(address.get())
            : name.type == GEN_DNS && fits_dns_name(bytes_in(name.d.dNSName), host);
    if (fits) return true;
  }
  return false;
}

}  // namespace conclave::tls
