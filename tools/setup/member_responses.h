#pragma once

#include <optional>
#include <string>
#include <vector>

#include "conclave/api/revocation_report.h"
#include "conclave/setup/membership_plan.h"
#include "conclave/tls/revocation.h"

namespace conclave::setup {

struct MemberResponse {
  std::string member{};  // the member's name, or its peer URLs if it has never started
  bool has_answered = false;
  std::optional<api::RevocationReport> report{};

  bool is_without_revocations() const { return has_answered && !report; }
  bool is_behind(const tls::RevocationList& revocations) const;
  // Returns why the member may accept a revoked certificate, or "" if it rejects all of them.
  std::string fault(const tls::RevocationList& revocations) const;
  // Returns the certificates that the member is using, or none if it sent no report.
  std::vector<tls::CertificateFacts> own_certificates() const;
};

// Lists the members with a linearizable read, so the list is never stale.
Result<std::vector<ListedMember>> list_members(Client& client);
// Asks each member, apart from the one named `except`, which revocations it enforces.
Result<std::vector<MemberResponse>> ask_members(Client& client, const Site& site,
                                                const std::string& except = "");

// Returns a message if the revocation `entry` covers the certificate of a member in `responses`, or
// else "". `setup` has to check this, because each member can check only its own certificate.
std::string objection_to(const std::string& entry, const std::vector<MemberResponse>& responses);

}  // namespace conclave::setup
