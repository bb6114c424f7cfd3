#pragma once

#include <cstdint>
#include <set>
#include <string_view>

#include "conclave/base/level.h"

#include "tests/sim/cluster/network.h"
#include "tests/support/simulated/sim_world.h"

namespace conclave::sim {

enum class Fault : std::uint8_t {
  loss,
  doubling,
  delay,
  reorder,
  one_way_partition,
  two_way_partition,
  kill,
  power_cut,  // tears the write under way, and may take back the store's last commit
  pause,
  clock_drift,
  clock_jump,
  slow_disk,
  failed_sync,
  full_disk,
  damaged_log,
  damaged_snapshot,
  membership_change,
  wiped_member,
  compaction,
  leadership_transfer,
  lease_burst,
  drain,         // a member ends in an orderly way, and comes back
  little_space,  // the quota is reached, and an operator raises alarms, too
  defragmentation,
  forgotten_vote,  // see forgotten_vote.h
  lost_parts,      // the log or the store of a member is gone, or both
  hung_disk,       // the store's commits, the log's writes or both do not end
  lost_volume,     // all members run under --initial-cluster-state auto, and some come back empty
  narrow_path,     // loses only long messages
  member_copy,     // see member_copy.h
};
constexpr int kFaultKinds = 27;  // those before lost_volume; the rest are drawn apart
std::string_view name_of(Fault fault);

// The plan of a seed. Each seed has its own selection of faults, few or many, since faults that are
// always present hide each other.
struct Plan {
  int nodes = 3;
  std::set<Fault> faults;
  Weather weather;
  Duration pause_min{};  // between faults that strike at one moment
  Duration pause_max{};
  std::uint64_t kept_log_entries = 0;
  Duration batch_age{std::chrono::milliseconds(100)};  // short: power is cut between many batches
  std::uint64_t quota_bytes = std::uint64_t{2} << 30;  // the smallest; others may have more
  bool has_users = false;                              // authentication is on
  std::size_t slice_work = 0;  // above zero: entries are applied in slices as tiny as this
  Duration history{};          // above zero: older history goes by itself, and no operator compacts
  bool has_balancer = false;   // the users' processes know only one address for all members
  bool has_mixed_releases = false;  // at some of their starts, members know no offers
  Level first_level = kOwnLevel;    // of every member's program, until a test changes it

  bool has(Fault fault) const { return faults.contains(fault); }
};

// `nodes`: 0 lets the seed decide.
Plan draw_plan(World& world, int nodes);

}  // namespace conclave::sim
