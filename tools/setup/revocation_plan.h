#pragma once

#include <ctime>
#include <string>
#include <vector>

#include "conclave/setup/bundle.h"
#include "conclave/tls/revocation.h"

// Decides which entries revoke all certificates of a machine. Pure.
namespace conclave::setup {

// A certificate that the CA's directory knows of.
struct IssuedCertificate {
  std::string machine{};  // all of the administrator's certificates count as those of "root"
  std::string text{};
  tls::CertificateFacts facts{};
};

struct RevocationRequest {
  std::string machine{};
  std::vector<std::string> hosts{};  // at which it is or was a member
  bool has_user = false;             // the cluster has a user of that name
  std::time_t now = 0;
};

struct RevocationPlan {
  tls::RevocationList revocations{};  // the earlier entries, and the new ones
  std::vector<std::string> remarks{};
};

// Entries by name and by host cover the certificates of which there is no record. If the machine
// has got nothing since its last revocation, the plan adds no entry.
// Errors: refused: a certificate cannot be revoked.
Result<RevocationPlan> plan_revocation(const RevocationRequest& request, const Site& site,
                                       const std::vector<IssuedCertificate>& record,
                                       const tls::RevocationList& earlier);

// Whether the list has a revocation by this common name.
bool revokes_name(const tls::RevocationList& revocations, const std::string& name);
bool has_unrevoked_certificate(const std::string& machine,
                               const std::vector<IssuedCertificate>& record,
                               const tls::RevocationList& revocations);

}  // namespace conclave::setup
