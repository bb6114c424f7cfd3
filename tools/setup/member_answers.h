#pragma once

#include <optional>
#include <string>
#include <vector>

#include "conclave/api/revocation_report.h"
#include "conclave/setup/membership_plan.h"
#include "conclave/tls/revocation.h"

// Asks the cluster who its members are, and each member what it knows of revocations.
namespace conclave::setup {

struct MemberAnswer {
  std::string member{};  // the member's name, or its peer URLs if it has never started
  bool has_answered = false;
  std::optional<api::RevocationReport> report{};

  bool is_without_revocations() const { return has_answered && !report; }
  bool is_behind(const tls::RevocationList& revocations) const;
  // Why the member may accept a revoked certificate; empty if it refuses them all.
  std::string fault(const tls::RevocationList& revocations) const;
  // The certificates with which the member runs; none if it has given no report.
  std::vector<tls::CertificateFacts> own_certificates() const;
};

// Linearizable. Errors, here and in the next function: the store's.
Result<std::vector<ListedMember>> list_members(Client& client);
// Leaves out the member with the name `except`.
Result<std::vector<MemberAnswer>> ask_members(Client& client, const Site& site,
                                              const std::string& except = "");

// Why the cluster must not get this entry; empty if it cuts off no member that has answered. A
// member can make this check only for its own certificate.
std::string objection_to(const std::string& entry, const std::vector<MemberAnswer>& answers);

}  // namespace conclave::setup
