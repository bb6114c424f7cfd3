#include "conclave/runner/rollout/election_group.h"

#include <algorithm>
#include <map>

#include "conclave/base/text/display.h"
#include "conclave/failover/rules/data_loss.h"
#include "conclave/failover/rules/eligibility.h"
#include "conclave/failover/rules/succession.h"
#include "conclave/registry/host_match.h"

namespace conclave::runner {
namespace {

// An election's candidates, indexed by the key that stores each one's drain.
using GroupEntries = std::map<std::string, const election::Entry*>;

bool is_dependable(const election::Entry& entry, const election::History& history) {
  using election::Reason;
  const bool is_fit = entry.reason == Reason::none || entry.reason == Reason::never_leads ||
                      entry.reason == Reason::paused;
  // In a paused election, no hook restores a server that restarted without its data. A lowered
  // priority looks the same as lost data, so waiting is the safe choice.
  const bool may_lack_data =
      entry.has_fallen_position() || (entry.position && entry.reading.is_missing);
  if (history.pause && may_lack_data) return false;
  return is_fit && !entry.follow_runs() && !entry.follow_fails() &&
         !entry.notes.cannot_reach_leader && entry.notes.check_error.empty() &&
         has_followed_last_term(history, entry);
}

void name_members(rollout::Group& group, const GroupEntries& entries,
                  const rollout::LocatedHost& machine) {
  std::map<std::string, int> uses;
  for (const auto& [key, entry] : entries) ++uses[entry->process.label];
  std::vector<rollout::Match> matches;
  for (const auto& [key, entry] : entries) {
    const HolderInfo& process = entry->process;
    matches.push_back(match(machine, location_of(*entry, uses[process.label] > 1)));
    group.members.push_back(
        {.name = printable(process.label + "@" + process.host),
         .hosts = {registry::canonical_host(process.host), location_of(*entry, false).host}});
  }
  group.mark_own(matches);
}

}  // namespace

rollout::Location location_of(const election::Entry& entry, bool is_shared) {
  const std::string& value = entry.process.label;
  const Result<HostPort> address = parse_host_port(value);
  return {.host = is_shared ? "" : registry::canonical_host(address ? address->host : value),
          .origin = {.fingerprint = entry.fingerprint},
          .is_writer = true,
          .host_name = is_shared || !address ? entry.process.host : ""};
}

rollout::Group election_group(const std::string& name, const std::vector<KeyValue>& kvs,
                              const rollout::LocatedHost& machine) {
  const election::Keys keys(name);
  const auto snapshot = election::Snapshot::of(keys, 0, {}, kvs);
  GroupEntries running;
  for (const election::Entry* entry : snapshot.running()) {
    const election::Entry*& newest = running[keys.drain(*entry)];
    if (newest == nullptr || newest->revision < entry->revision) newest = entry;
  }
  GroupEntries entries = running;
  for (const auto& [id, record] : snapshot.records) entries.emplace(keys.drain(record), &record);
  const auto ready = std::ranges::find(kvs, keys.ready, &KeyValue::key);
  const auto leader = ready == kvs.end() ? std::nullopt : election::Signal::decode(ready->value);
  const election::Term* paused = snapshot.history.paused_term();

  rollout::Group group{.election = name, .is_paused = snapshot.history.pause.has_value()};
  name_members(group, entries, machine);
  auto member = group.members.begin();
  for (const auto& [key, entry] : entries) {
    member->leads = (leader && keys.entry_of(leader->key) == entry->key) ||
                    (paused != nullptr && paused->candidate == entry->candidate);
    member->is_down =
        !member->leads && (!running.contains(key) || entry->reason == election::Reason::unhealthy);
    member->is_healthy = running.contains(key) && is_dependable(*entry, snapshot.history);
    member->is_drained = !member->leads && snapshot.drain_of(*entry) != nullptr;
    member->keeps_lost_data = std::ranges::any_of(running, [&, keeper = entry](const auto& other) {
      return has_lost_data_of(election::Occasion::upgrade, snapshot.history, *other.second,
                              *keeper);
    });
    member->may_lead = can_lead(snapshot, *entry, election::When::ever);
    group.has_positions = group.has_positions || (entry->settings.rank_changes && entry->position);
    group.needed = std::max(group.needed, entry->copies);
    ++member;
  }
  // A primary may need a replica in order to accept writes, even if no flag says so.
  if (group.has_positions &&
      std::ranges::count(group.members, false, &rollout::Group::Member::is_own) >= 2) {
    group.needed = std::max<std::int64_t>(group.needed, 2);
  }
  return group;
}

}  // namespace conclave::runner
