#include "conclave/tls/validity.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include <openssl/x509.h>

#include "conclave/base/text/display.h"
#include "conclave/tls/chain.h"

namespace conclave::tls {
namespace {

std::time_t seconds_of(const ASN1_TIME* time) {
  std::tm parts{};
  return ASN1_TIME_to_tm(time, &parts) == 1 ? timegm(&parts) : 0;
}

bool has_issued(const X509* issuer, const X509* certificate) {
  return X509_NAME_cmp(X509_get_subject_name(issuer), X509_get_issuer_name(certificate)) == 0;
}

}  // namespace

bool Validity::expires_soon(std::time_t now) const {
  constexpr std::time_t kWarningTime_s = std::time_t{30} * 24 * 60 * 60;
  return not_after - now < std::min(kWarningTime_s, lifetime_s / 4);
}

std::string Validity::describe(std::time_t now) const {
  if (now > not_after) return "has expired at " + utc_text(not_after);
  if (now < not_before) return "is not valid before " + utc_text(not_before);
  return "expires at " + utc_text(not_after);
}

Validity validity_of(const x509_st& certificate) {
  return {seconds_of(X509_get0_notBefore(&certificate)),
          seconds_of(X509_get0_notAfter(&certificate))};
}

Validity validity_of_chain(const std::string& pem) {
  const Chain chain = certificates_in(pem);
  if (chain.empty()) return {};
  const X509* last = chain.front().get();
  Validity all = validity_of(*last);
  for (std::size_t length = 1; length < chain.size() && !has_issued(last, last); ++length) {
    // The file may have both an old and a renewed issuer. A client uses whichever is valid.
    const X509* issuer = nullptr;
    for (const auto& each : chain) {
      if (!has_issued(each.get(), last)) continue;
      if (issuer == nullptr || validity_of(*each).not_after > validity_of(*issuer).not_after) {
        issuer = each.get();
      }
    }
    if (issuer == nullptr) break;
    last = issuer;
    const Validity own = validity_of(*issuer);
    const std::time_t not_before = std::max(all.not_before, own.not_before);
    // Some CAs let a certificate expire together with its issuer. Then use the issuer's lifetime.
    if (own.not_after <= all.not_after) all = own;
    all.not_before = not_before;
  }
  return all;
}

Validity validity_of_authorities(const std::string& pem, std::time_t now) {
  const auto rank = [now](const Validity& each) {
    return std::pair(each.contains(now), each.not_after);
  };
  Validity best;
  for (const auto& authority : certificates_in(pem)) {
    if (const Validity own = validity_of(*authority); rank(own) > rank(best)) best = own;
  }
  return best;
}

}  // namespace conclave::tls
