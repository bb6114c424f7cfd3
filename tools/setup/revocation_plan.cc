#include "conclave/setup/revocation_plan.h"

#include <algorithm>

#include "conclave/base/text/address_spelling.h"
#include "conclave/setup/changes.h"

namespace conclave::setup {
namespace {

// The cutoff lies this far in the past, so that a replacement certificate is valid on a host whose
// clock is behind. `setup` backdates its certificates by an hour, so they are all still revoked.
constexpr std::time_t kCutoffMargin_s = std::time_t{5} * 60;

std::string shared_address_warning(const std::string& sharer, const std::string& host,
                                   const std::string& machine) {
  return "warning: the member " + sharer + " also has the address " + host +
         ", so only those member certificates of " + machine +
         " are revoked that the directory has. If the CA has issued others, replace the CA";
}

}  // namespace

bool revokes_name(const tls::RevocationList& revocations, const std::string& name) {
  return !revocations.covering({.name = name}).empty();
}

bool has_unrevoked_login(const std::string& machine, const std::vector<IssuedCertificate>& record,
                         const tls::RevocationList& revocations) {
  return std::ranges::any_of(record, [&](const IssuedCertificate& one) {
    return one.facts.name == machine && revocations.covering(one.facts).empty();
  });
}

bool has_unrevoked_certificate(const std::string& machine,
                               const std::vector<IssuedCertificate>& record,
                               const tls::RevocationList& revocations) {
  return std::ranges::any_of(record, [&](const IssuedCertificate& one) {
    return one.machine == machine && revocations.covering(one.facts).empty();
  });
}

Result<RevocationPlan> plan_revocation(const RevocationRequest& request, const Site& site,
                                       const std::vector<IssuedCertificate>& record,
                                       const tls::RevocationList& earlier) {
  const std::string& machine = request.machine;
  RevocationPlan plan{earlier};
  // Other tools do not backdate certificates, so the margin would leave their newest ones valid.
  // Keep the margin for the administrator, whose new certificate is used at once.
  const bool has_margin = !request.is_users_authority || machine == kAdministratorName;
  const std::time_t cutoff = request.now - (has_margin ? kCutoffMargin_s : 0);
  if (has_margin && request.is_users_authority) {
    plan.remarks.emplace_back(
        "warning: if another tool has made a certificate for root in the last five minutes, that "
        "certificate stays valid; repeat this command in five minutes to revoke it");
  }
  const bool is_news = request.has_user || !revokes_name(earlier, machine) ||
                       has_unrevoked_certificate(machine, record, earlier);
  if (is_news) plan.revocations.add(tls::revocation_of_name(machine, cutoff));
  // All members have one common name, and differ only by their hosts.
  for (const std::string& host : request.hosts) {
    const auto sharer = std::ranges::find_if(site.members, [&](const Member& one) {
      return (one.name != machine || request.spares_listed_member) &&
             normalized_host(one.host) == normalized_host(host);
    });
    if (sharer != site.members.end()) {
      plan.remarks.push_back(shared_address_warning(sharer->name, host, machine));
    } else if (is_news || earlier.covering({.hosts = {normalized_host(host)}}).empty()) {
      plan.revocations.add(tls::revocation_of_host(host, cutoff));
    }
  }
  for (const IssuedCertificate& one : record) {
    if (one.machine == machine && plan.revocations.covering(one.facts).empty())
      plan.revocations.add(tls::revocation_of_serial(one.facts.serial));
  }
  if (has_unrevoked_certificate(machine, record, plan.revocations))
    return refusal("somebody has cancelled the revocation of a certificate of " + machine +
                   " for good; replace the CA");
  return plan;
}

}  // namespace conclave::setup
