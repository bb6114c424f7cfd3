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
  bool spares_listed_member = false;  // the listed member of that name is the machine's successor
  bool is_users_authority = false;    // so other tools may have made certificates
};

struct RevocationPlan {
  tls::RevocationList revocations{};  // the earlier entries, and the new ones
  std::vector<std::string> remarks{};
};

// Entries by name and by host cover the certificates of which there is no record. If the machine
// has got nothing since its last revocation, the plan adds no entry. A certificate that is left out
// of `record` gets no entry of its own.
// Errors: refused: a certificate cannot be revoked.
Result<RevocationPlan> plan_revocation(const RevocationRequest& request, const Site& site,
                                       const std::vector<IssuedCertificate>& record,
                                       const tls::RevocationList& earlier);

// Whether the list has a revocation by this common name.
bool revokes_name(const tls::RevocationList& revocations, const std::string& name);
// Whether the record has a client's certificate for this machine that the list does not cover.
bool has_unrevoked_login(const std::string& machine, const std::vector<IssuedCertificate>& record,
                         const tls::RevocationList& revocations);
// The same, but a member's certificate counts too.
bool has_unrevoked_certificate(const std::string& machine,
                               const std::vector<IssuedCertificate>& record,
                               const tls::RevocationList& revocations);

}  // namespace conclave::setup
