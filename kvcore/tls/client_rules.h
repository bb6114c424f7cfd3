#pragma once

#include <ctime>
#include <memory>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/tls/chain.h"
#include "conclave/tls/files.h"

struct X509_crl_st;

namespace conclave::tls {

// Decides who may connect: those for whom a trusted CA vouches, and whom the operator's further
// rules allow.
//
// Caveat: as in etcd, a revocation list (CRL) applies to every certificate that is shown, by its
// serial number alone. The list's signature and expiry are not checked, since the operator supplies
// the file.
//
// Thread-safe.
class ClientRules {
 public:
  // Errors: Errc::io, naming the file, if it holds no list of revoked certificates.
  static Result<ClientRules> make(const Files& files, const Pem& pem);

  // The whole decision about the certificates that the other end has shown, its own one first.
  ChainVerdict judge(const Chain& shown, Purpose purpose, std::time_t now) const;
  // Applies only the further rules, to PEM certificates. The error has the text of explain().
  Result<void> check(const std::string& shown) const;
  // Says which certificate was shown and which flag refuses it, for a fault that judge() has
  // returned: `a certificate for "bob", which --client-crl-file lists as revoked`.
  std::string explain(const Chain& shown, int fault) const;
  // The same for a caller that has shown none.
  std::string explain_absence() const;

  bool has_any() const { return !revoked_.empty() || !names_.empty() || !hosts_.empty(); }

 private:
  using Lists = std::vector<std::shared_ptr<X509_crl_st>>;

  ClientRules(const Files& files, const Pem& pem, Lists revoked);

  bool is_listed(const x509_st& certificate) const;  // in a CRL
  int fault_by_rules(const Chain& shown) const;
  std::string revocation_of(const x509_st& certificate) const;  // "" if the gate has none
  bool allows_name_of(const x509_st& certificate) const;

  Chain trusted_;
  std::vector<std::string> names_;
  std::vector<std::string> hosts_;
  Lists revoked_;
  std::shared_ptr<const RevocationGate> gate_;  // may be null
  RuleFlags flags_;
  bool refuses_in_calls_;
};

}  // namespace conclave::tls
