#pragma once

#include <memory>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/tls/files.h"

struct X509_crl_st;
struct x509_st;

namespace conclave::tls {

// Decides which clients may connect, among those whose certificate a trusted CA has signed.
//
// Caveat: a revocation list (CRL) applies only to certificates from the same issuer. Its signature
// and expiry are not checked, since the operator supplies the file.
//
// Thread-safe.
class ClientRules {
 public:
  // Errors: Errc::io, naming the file, if it holds no list of revoked certificates.
  static Result<ClientRules> make(const Files& files, const Pem& pem);

  // Returns OpenSSL's reason for rejecting the certificate (X509_V_ERR_…), or X509_V_OK.
  int fault_of(x509_st* certificate) const;
  // The same for a PEM certificate; returns an error message, or "" if it is accepted.
  std::string fault_of(const std::string& certificate) const;

  bool has_any() const { return revoked_ != nullptr || !names_.empty() || !hosts_.empty(); }

 private:
  ClientRules(const Files& files, std::shared_ptr<X509_crl_st> revoked)
      : names_(files.allowed_names), hosts_(files.allowed_hosts), revoked_(std::move(revoked)) {}

  std::vector<std::string> names_;
  std::vector<std::string> hosts_;
  std::shared_ptr<X509_crl_st> revoked_;
};

}  // namespace conclave::tls
