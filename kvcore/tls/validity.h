#pragma once

#include <ctime>
#include <string>

struct x509_st;

namespace conclave::tls {

// A certificate's validity period, in seconds since 1970. Both ends are inclusive.
struct Validity {
  std::time_t not_before = 0;
  std::time_t not_after = 0;
  // For a chain, this is the lifetime of the certificate that expires first.
  std::time_t lifetime_s = not_after - not_before;

  bool contains(std::time_t now) const { return not_before <= now && now <= not_after; }
  // Returns true if less than 30 days and less than a quarter of the lifetime are left. The second
  // condition avoids warnings about short-lived certificates that are renewed automatically.
  bool expires_soon(std::time_t now) const;
  // Returns a phrase for messages about the certificate: "expires at 2027-01-31T09:05:07Z",
  // "has expired at …" or "is not valid before …".
  std::string describe(std::time_t now) const;
};

Validity validity_of(const x509_st& certificate);
// Returns the period in which the first certificate in `pem` and its chain of issuers in the same
// text are all valid.
Validity validity_of_chain(const std::string& pem);
// Returns the validity of the certificate that expires last in the text of a CA file. Certificates
// that are valid `now` are preferred. During a rotation the file also lists the old CA, and the
// expiry of that CA does no harm.
Validity validity_of_authorities(const std::string& pem, std::time_t now);

}  // namespace conclave::tls
