#include "conclave/rollout/permit/waiting.h"

#include <algorithm>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/crc32c.h"
#include "conclave/rollout/rules/obstacles.h"

namespace conclave::rollout {
namespace {

constexpr std::size_t kBlockerWatchSlot = 1;
constexpr std::size_t kWatchSlotsMax = 34;
constexpr Duration kRevokeTimeout = std::chrono::seconds(1);

}  // namespace

// Canaries and retrying hosts go first, because other hosts might be waiting for them. A host with
// no service instance up also goes early, because its upgrade might repair an instance. A key is
// this prefix followed by digits, and higher keys go first. So a letter puts a host ahead of the
// others with the same first digit.
std::string queue_rank(const Snapshot& snapshot, bool is_exempt, bool is_away) {
  const bool canary = std::ranges::contains(canaries_due(snapshot), snapshot.id);
  if (is_away) return snapshot.record.begun ? "2z" : "2x";
  if (canary) return is_exempt ? "2x" : "2";
  // A full wave admits only retrying hosts, so those must queue ahead of new hosts.
  if (snapshot.record.begun) return canaries_due(snapshot).empty() ? "2y" : "1y";
  return is_exempt ? "1x" : "0";
}

// "-" sorts below the digits, so a host in the main queue never waits for a host in a lane.
std::string lane_rank(const std::string& rank, const std::string& cost) {
  return "-" + rank + "-" + hex(crc32c(cost)) + "-";
}

// Queues are ordered by descending key, so the host ahead of us has the next higher key. Before we
// have joined, read from the prefix `rank`, which finds the host that we would queue behind.
Get QueueTicket::request(const std::string& rank) const {
  return {.key = key.empty() ? queue + rank : key,
          .range_end = prefix_end(rank.starts_with('-') ? queue + rank : queue),
          .limit = 2,
          .keys_only = true};
}

QueueTicket::Place QueueTicket::place_in(const OpResult& response) const {
  Place place;
  for (const KeyValue& kv : std::get<GetResult>(response).kvs) {
    place.taken = place.taken || kv.key == key;
    if (kv.key != key && place.ahead.empty()) place.ahead = kv.key;
  }
  return place;
}

std::optional<machine::SendRenew> QueueLease::renew_if_due(Instant now) {
  if (now < renew_at) return std::nullopt;
  renew_at = Instant::max();
  if (renewing != 0) return std::nullopt;
  renewing = id;
  return machine::SendRenew{id, now + machine::kRequestTimeout};
}

std::optional<machine::SendRevoke> QueueLease::drop(Instant now) {
  gate.key.clear();
  zone.key.clear();
  renew_at = Instant::max();
  if (id == 0) return std::nullopt;
  ++revoking;
  return machine::SendRevoke{std::exchange(id, 0), now + kRevokeTimeout};
}

std::vector<Watches::Update> Watches::set(const Keys& keys, const Snapshot& snapshot,
                                          const std::string& blocker,
                                          const std::vector<Target>& instances) {
  std::vector<Target> targets{{keys.plan, snapshot.revision},
                              {blocker, snapshot.revision},
                              {Keys::of(keys.holds, snapshot.id), snapshot.revision},
                              {Keys::of(keys.records, snapshot.id), snapshot.revision}};
  targets.append_range(instances);
  targets.resize(std::clamp(targets.size(), watched_.size(), kWatchSlotsMax));
  watched_.resize(targets.size());
  std::vector<Update> updates;
  for (std::size_t slot = 0; slot < targets.size(); ++slot) {
    const auto& [key, revision] = targets[slot];
    if (std::exchange(watched_[slot], key) == key) continue;
    const auto id = static_cast<machine::WatchId>(slot);
    if (key.empty()) {
      updates.emplace_back(machine::StopWatch{id});
      continue;
    }
    Watch watch{.key = key, .start_revision = revision + 1, .seen_revision = revision};
    if (key.ends_with('/')) watch.range_end = prefix_end(key);
    watch.no_put = slot == kBlockerWatchSlot && key != keys.shared;  // Only deletions matter.
    updates.emplace_back(machine::StartWatch{id, std::move(watch)});
  }
  return updates;
}

bool Watches::wakes_host(const Keys& keys, machine::WatchId id,
                         const std::vector<Event>& events) const {
  const std::string& key = watched_.at(static_cast<std::size_t>(id));
  const auto is_known = [this](const Event& event) { return event.kv.value == known_plan; };
  if (key == keys.plan) return known_plan.empty() || !std::ranges::all_of(events, is_known);
  return key != keys.holders || std::ranges::any_of(events, [this](const Event& event) {
           return std::ranges::contains(zone_permits, event.kv.key);
         });
}

void WallClockAlarm::set(machine::Clocks clocks, std::int64_t time_ms) {
  time_ms_ = time_ms;
  set_at_ = clocks;
  check_at_ = time_ms == 0 ? Instant::max() : clocks.now;
}

bool WallClockAlarm::rings(machine::Clocks clocks) {
  constexpr std::int64_t kCheckEveryMs = 5000;
  if (clocks.now < check_at_) return false;
  const std::int64_t left_ms = std::min(time_ms_ - clocks.wall_ms, kCheckEveryMs);
  const std::chrono::milliseconds by_wall(clocks.wall_ms - set_at_.wall_ms + kCheckEveryMs);
  const bool is_due = left_ms <= 0 || by_wall < clocks.now - set_at_.now;
  check_at_ = is_due ? Instant::max() : clocks.now + std::chrono::milliseconds(left_ms);
  return is_due;
}

}  // namespace conclave::rollout
