#pragma once

#include <ctime>
#include <string>
#include <vector>

#include "conclave/setup/bundle.h"
#include "conclave/tls/revocation.h"

namespace conclave::setup {

struct IssuedCertificate {
  std::string machine{};  // the owner's name; "root" for all of the administrator's certificates
  std::string text{};
  tls::CertificateFacts facts{};
};

struct RevocationRequest {
  std::string machine{};
  std::vector<std::string> hosts{};  // the hosts at which the machine is or was a member
  bool has_user = false;             // true if the cluster has a user named `machine`
  std::time_t now = 0;
  // True if `machine` was replaced by a member of the same name, whose certificate must stay valid.
  bool spares_listed_member = false;
  bool is_users_authority = false;  // true if the user supplied the CA, so other tools may use it
};

struct RevocationPlan {
  tls::RevocationList revocations{};  // the complete list, with both earlier and new revocations
  std::vector<std::string> remarks{};
};

// Returns the revocations that cover all certificates of a host. Certificates in `record` are
// revoked by serial number, and revocations by name and by host catch any unrecorded certificates.
// Nothing is added if the host has received no certificate since its last revocation. Fails with
// `refused` if a certificate cannot be revoked.
Result<RevocationPlan> plan_revocation(const RevocationRequest& request, const Site& site,
                                       const std::vector<IssuedCertificate>& record,
                                       const tls::RevocationList& earlier);

bool revokes_name(const tls::RevocationList& revocations, const std::string& name);
// Returns whether `record` has a client certificate of `machine` that is not revoked.
bool has_unrevoked_login(const std::string& machine, const std::vector<IssuedCertificate>& record,
                         const tls::RevocationList& revocations);
// Like has_unrevoked_login(), but also considers member certificates.
bool has_unrevoked_certificate(const std::string& machine,
                               const std::vector<IssuedCertificate>& record,
                               const tls::RevocationList& revocations);

}  // namespace conclave::setup
