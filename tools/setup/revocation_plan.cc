#include "conclave/setup/revocation_plan.h"

#include <algorithm>

#include "conclave/base/text/address_spelling.h"
#include "conclave/setup/changes.h"

namespace conclave::setup {
namespace {

// The successor's certificate begins at the cutoff, and must be valid on a machine whose clock is a
// little behind. `setup` dates its certificates back by an hour, so this margin spares none of
// them.
constexpr std::time_t kCutoffMargin_s = std::time_t{5} * 60;

}  // namespace

bool revokes_name(const tls::RevocationList& revocations, const std::string& name) {
  return !revocations.covering({.name = name}).empty();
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
  // Other tools, which may have used the user's CA, do not date their certificates back.
  const std::time_t cutoff = request.now - (site.has_own_authority ? kCutoffMargin_s : 0);
  const bool is_news = request.has_user || !revokes_name(earlier, machine) ||
                       has_unrevoked_certificate(machine, record, earlier);
  if (is_news) plan.revocations.add(tls::revocation_of_name(machine, cutoff));
  // All members have one common name, and differ only by their hosts.
  for (const std::string& host : request.hosts) {
    const auto sharer = std::ranges::find_if(site.members, [&](const Member& one) {
      return one.name != machine && normalized_host(one.host) == normalized_host(host);
    });
    if (sharer != site.members.end()) {
      plan.remarks.push_back(
          "warning: the member " + sharer->name + " also has the address " + host +
          ", so only those member certificates of " + machine +
          " are revoked that the directory has. If release 0.5 has made others, replace the CA");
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
