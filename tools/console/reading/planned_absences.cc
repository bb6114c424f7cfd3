#include "conclave/console/reading/planned_absences.h"

#include <algorithm>
#include <utility>

#include "conclave/base/text/display.h"
#include "conclave/rollout/location/known_hosts.h"
#include "conclave/rollout/rules/groups.h"

namespace conclave::console {
namespace {

bool is_about_absence(const summary::Finding& finding) {
  return finding.kind == "absent" || finding.kind == "no_successor" ||
         finding.kind == "unreachable";
}

// Before release 0.5, a host's permit did not name its groups, so match such hosts by address.
bool is_permit_of(const rollout::Holder& permit, const std::string& election,
                  const std::string& name, const std::string& url) {
  const std::string line = rollout::Group{.election = election}.line_of({.name = printable(name)});
  if (!permit.groups.empty()) return std::ranges::contains(permit.groups, line);
  return is_permit_at(permit, {host_in_address(url)});
}

// If a rollout is upgrading a candidate's host, returns the host and "the rollout NAME upgrades
// HOST". Without `election`, looks for a member. Failed and overdue upgrades do not count.
std::pair<std::string, const RolloutHost*> upgrade_of(const KeyCache& keys, const StoreState& state,
                                                      const std::string& election,
                                                      const std::string& who,
                                                      const std::string& url) {
  for (const auto& [name, item] : state[Section::rollouts]) {
    for (const RolloutHost& host : item.as<RolloutRecord>().state.hosts) {
      if (host.state != RolloutHost::State::running) continue;
      const KeyValue& kv = keys.entry(rollout::Keys::of(rollout::Keys(name).holders, host.id));
      if (!is_permit_of(rollout::Holder::decode(host.id, kv.value, 0), election, who, url))
        continue;
      const char* const verb = host.activity == "rebooting" ? " reboots " : " upgrades ";
      return {"the rollout " + name + verb + host.id, &host};
    }
  }
  return {};
}

}  // namespace

void find_planned_absences(const KeyCache& keys, const StoreState& state, std::int64_t now_ms,
                           std::vector<Finding>& found) {
  constexpr std::int64_t kLongRebootMs = 3'600'000;
  for (const MemberState& member : state.cluster.members) {
    if (member.role != MemberState::Role::unreachable || !member.wrong_address.empty()) continue;
    const auto [upgrade, host] = upgrade_of(keys, state, "", member.name, member.address);
    if (host == nullptr || member.is_absent_founder) continue;
    // The host's script may wait for `conclave status` to pass, so only a reboot makes this a note.
    const bool is_long = host->deadline_ms == 0 && now_ms - host->since_ms >= kLongRebootMs;
    const bool is_due = host->activity != "rebooting" || is_long;
    const std::string text = (is_due ? "does not answer while " : "is away while ") + upgrade;
    found.push_back({{is_due, "unreachable", text, host->since_ms}, Section::cluster, member.name});
  }
  for (const auto& [name, item] : state[Section::elections]) {
    if (std::ranges::none_of(item.findings, is_about_absence)) continue;
    const auto& election = item.as<ElectionRecord>();
    ElectionRecord unexplained = election;
    unexplained.status.absent.clear();
    for (const CandidateStatus& one : election.status.absent) {
      const Contender& it = one.contender;
      const std::string who = it.value + "@" + (it.info ? it.info->host : "");
      const std::string upgrade = upgrade_of(keys, state, name, who, it.value).first;
      if (upgrade.empty()) {
        unexplained.status.absent.push_back(one);
        continue;
      }
      const std::string text =
          "lacks a candidate: " + it.value + " is not running while " + upgrade;
      found.push_back({{false, "absent", text}, Section::elections, name});
    }
    if (unexplained.status.absent.size() == election.status.absent.size()) continue;
    const summary::Summary rest = summarize(std::move(unexplained));
    for (const summary::Finding& finding : rest.findings) {
      if (is_about_absence(finding)) found.push_back({finding, Section::elections, name});
    }
  }
}

bool is_replaced(const summary::Finding& finding, Section section, const std::string& name,
                 const std::vector<Finding>& found) {
  return std::ranges::any_of(found, [&](const Finding& other) {
    return other.section == section && other.name == name && other.kind == finding.kind;
  });
}

}  // namespace conclave::console
