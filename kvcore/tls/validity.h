#pragma once

#include <ctime>
#include <string>

struct x509_st;

namespace conclave::tls {

// The time in which a certificate is valid, in seconds since 1970. Both ends belong to it.
struct Validity {
  std::time_t not_before = 0;
  std::time_t not_after = 0;
  // For a chain, this is the lifetime of the certificate that expires first.
  std::time_t lifetime_s = not_after - not_before;

  bool contains(std::time_t now) const { return not_before <= now && now <= not_after; }
  // Whether less than 30 days, and less than a quarter of the lifetime, are left. The second
  // condition spares certificates that live for hours and are renewed automatically.
  bool expires_soon(std::time_t now) const;
  // The end of a sentence about the certificate: "expires at 2027-01-31T09:05:07Z", "has expired
  // at …" or "is not valid before …".
  std::string describe(std::time_t now) const;
};

Validity validity_of(const x509_st& certificate);
// For the text of a certificate file: the time in which its first certificate, and the issuers
// that lead on from it in the same file, are all valid.
Validity validity_of_chain(const std::string& pem);
// Returns the validity of the certificate that expires last in the text of a CA file. Certificates
// that are valid `now` are preferred. During a rotation the file also lists the old CA, and the
// expiry of that CA does no harm.
Validity validity_of_authorities(const std::string& pem, std::time_t now);

}  // namespace conclave::tls
