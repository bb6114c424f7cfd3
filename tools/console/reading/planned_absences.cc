#include "conclave/console/reading/planned_absences.h"

#include <algorithm>
#include <utility>

#include "conclave/base/text/display.h"
#include "conclave/registry/host_match.h"
#include "conclave/rollout/rules/groups.h"

namespace conclave::console {
namespace {

bool is_about_absence(const summary::Finding& finding) {
  return finding.kind == "absent" || finding.kind == "no_successor";
}

// Hosts before release 0.5 do not name their groups in the permit, so there the address decides.
bool is_candidates_permit(const rollout::Holder& permit, const std::string& election,
                          const Contender& candidate) {
  if (permit.groups.empty()) {
    const Result<HostPort> address = parse_host_port(candidate.value);
    return is_permit_at(permit,
                        {registry::canonical_host(address ? address->host : candidate.value)});
  }
  const std::string host = candidate.info ? candidate.info->host : "";
  const rollout::Group group{.election = election};
  return std::ranges::count(permit.groups,
                            group.line_of({.name = printable(candidate.value + "@" + host)})) > 0;
}

// Returns "the rollout NAME upgrades HOST" for the candidate's machine, or "". An upgrade that has
// failed or is overdue does not explain an absence.
std::string upgrade_of(const KeyCache& keys, const StoreState& state, const std::string& election,
                       const Contender& candidate) {
  for (const auto& [name, item] : state[Section::rollouts]) {
    for (const RolloutHost& host : item.as<RolloutRecord>().state.hosts) {
      if (host.state != RolloutHost::State::running) continue;
      const KeyValue& kv = keys.entry(rollout::Keys::of(rollout::Keys(name).holders, host.id));
      if (is_candidates_permit(rollout::Holder::decode(host.id, kv.value, 0), election,
                               candidate)) {
        return "the rollout " + name + " upgrades " + host.id;
      }
    }
  }
  return "";
}

}  // namespace

void find_planned_absences(const KeyCache& keys, const StoreState& state,
                           std::vector<Finding>& found) {
  for (const auto& [name, item] : state[Section::elections]) {
    if (std::ranges::none_of(item.findings, is_about_absence)) continue;
    const auto& election = item.as<ElectionRecord>();
    ElectionRecord unexplained = election;
    unexplained.status.absent.clear();
    for (const CandidateStatus& one : election.status.absent) {
      const std::string upgrade = upgrade_of(keys, state, name, one.contender);
      if (upgrade.empty()) {
        unexplained.status.absent.push_back(one);
        continue;
      }
      const std::string text =
          "lacks a candidate: " + one.contender.value + " is not running while " + upgrade;
      found.push_back({{false, "absent", text}, Section::elections, name});
    }
    if (unexplained.status.absent.size() == election.status.absent.size()) continue;
    const summary::Summary rest = summarize(std::move(unexplained));
    for (const summary::Finding& finding : rest.findings) {
      if (is_about_absence(finding)) found.push_back({finding, Section::elections, name});
    }
  }
}

bool is_replaced(const summary::Finding& finding, const std::string& name,
                 const std::vector<Finding>& found) {
  return is_about_absence(finding) && std::ranges::any_of(found, [&](const Finding& other) {
           return other.section == Section::elections && other.name == name &&
                  other.kind == finding.kind;
         });
}

}  // namespace conclave::console
