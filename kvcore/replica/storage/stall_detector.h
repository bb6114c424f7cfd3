#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/raft/types.h"

namespace conclave::replica {

// How long a member may make no progress before it counts as stalled. A slow disk stays below it,
// and clients still reach another member within the 9 s that the manual promises.
inline constexpr std::chrono::seconds kStallTimeout{5};

// A write to the log that takes this long is reported, for kSlowDiskMemory. etcd logs such a sync.
inline constexpr std::chrono::seconds kSlowWriteTime{1};
inline constexpr std::chrono::seconds kSlowDiskMemory{30};

// The ways in which a member has made no progress for kStallTimeout.
struct Stall {
  bool log_hangs = false;
  bool store_hangs = false;
  bool defragmentation_hangs = false;
  // The cluster has committed entries that this member cannot apply, whatever the cause. Only then
  // do clients gain by going to another member. If the disk of a lone server hangs, or all disks
  // do, nothing is committed, and so no watcher misses anything.
  bool is_behind = false;
  // Why the member has halted for good; see histories.h. Such a member counts as behind.
  std::string divergence{};
  // These two come from Paths.
  bool commit_hangs = false;   // the leader has entries that no majority acknowledges
  bool forward_hangs = false;  // this follower's writes do not arrive at the leader

  bool any() const {
    return log_hangs || store_hangs || defragmentation_hangs || is_behind || commit_hangs ||
           forward_hangs;
  }
  friend bool operator==(const Stall&, const Stall&) = default;
};

// Describes a stall for the operator, in the log and in Status.errors. `stall.any()` must be true.
std::string describe(const Stall& stall);

// The warning in the Status of a member whose disk is slow.
std::string describe_slow_disk();

// Decides whether a member is stalled. It counts ticks instead of reading the time, so that a
// process that was paused does not blame its disk.
class StallDetector {
 public:
  // What the member is waiting for at one tick. 0 means nothing.
  struct Awaited {
    std::uint64_t log_write = 0;  // the number of the oldest write that is not synced
    std::uint64_t batch = 0;      // the number of the batch that the store is committing
    Duration time_for_batch{};    // what a healthy disk may need for a batch of that size
    raft::Index entry = 0;        // the next entry, if it is committed and cannot be applied yet
    std::uint64_t defragmentation = 0;    // the number of the one that is under way
    Duration time_for_defragmentation{};  // what a healthy disk may need for a store of that size
  };

  explicit StallDetector(Duration tick) : tick_(tick) {}

  Stall tick(const Awaited& awaited);
  bool is_disk_slow() const { return slow_for_ > Duration::zero(); }

 private:
  struct Wait {
    // Returns how long the member has been waiting for `current`.
    Duration count(std::uint64_t current, Duration tick);

    std::uint64_t number = 0;
    Duration length{};
  };

  const Duration tick_;
  Wait log_write_;
  Wait batch_;
  Wait defragmentation_;
  Wait entry_;
  Duration slow_for_{};  // what is left of kSlowDiskMemory
};

}  // namespace conclave::replica
