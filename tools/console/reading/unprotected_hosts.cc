#include "conclave/console/reading/unprotected_hosts.h"

#include <algorithm>
#include <string>

#include "conclave/registry/host_match.h"
#include "conclave/rollout/location/known_hosts.h"
#include "conclave/rollout/rules/groups.h"

namespace conclave::console {
namespace {

// Returns an election or cluster that runs on the permit's host but is not in the permit, or "".
std::string unnamed_group(const KeyCache& keys, const StoreState& state,
                          const rollout::Holder& permit) {
  const std::vector<std::string> named = rollout::elections_in(permit.groups);
  for (const auto& [name, item] : state[Section::elections]) {
    if (std::ranges::count(named, name) > 0) continue;
    const std::string prefix = election::Keys(name).root;
    for (auto each = keys.values.lower_bound(prefix);
         each != keys.values.end() && each->first.starts_with(prefix); ++each) {
      const auto entry = election::Entry::decode(each->second.value);
      if (entry && is_permit_at(permit, {host_in_address(entry->process.label),
                                         registry::canonical_host(entry->process.host)})) {
        return "the election " + name;
      }
    }
  }
  const std::vector<MemberState>& members = state.cluster.members;
  const auto is_here = [&permit](const MemberState& member) {
    return member.role != MemberState::Role::learner &&
           is_permit_at(permit, {host_in_address(member.address)});
  };
  const bool names_cluster = permit.groups.size() > named.size();
  return !names_cluster && members.size() > 1 && std::ranges::any_of(members, is_here)
             ? "the cluster"
             : "";
}

}  // namespace

void find_unprotected_hosts(const KeyCache& keys, const StoreState& state,
                            std::vector<Finding>& found) {
  for (const auto& [name, item] : state[Section::rollouts]) {
    const std::string prefix = rollout::Keys(name).holders;
    for (auto each = keys.values.lower_bound(prefix);
         each != keys.values.end() && each->first.starts_with(prefix); ++each) {
      const auto permit =
          rollout::Holder::decode(rollout::Keys::id_in(prefix, each->first), each->second.value, 0);
      const std::string group = unnamed_group(keys, state, permit);
      if (group.empty()) continue;
      const std::string text = "leaves " + group + " unprotected on " + permit.id +
                               "; the host needs a current conclave rollout run, and the "
                               "right to read its elections";
      found.push_back({{false, "unprotected", text, permit.since_ms}, Section::rollouts, name});
      break;
    }
  }
}

}  // namespace conclave::console
