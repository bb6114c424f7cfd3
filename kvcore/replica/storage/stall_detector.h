#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/raft/types.h"

namespace conclave::replica {

// A member counts as stalled after this long without progress. The limit tolerates a slow disk, and
// still lets clients reach another member within the 9 s that the manual promises.
inline constexpr std::chrono::seconds kStallTimeout{5};

// If a log write takes kSlowWriteTime, the disk is reported as slow for the next kSlowDiskMemory.
inline constexpr std::chrono::seconds kSlowWriteTime{1};
inline constexpr std::chrono::seconds kSlowDiskMemory{30};

// Says in which ways a member has made no progress for kStallTimeout.
struct Stall {
  bool log_hangs = false;
  bool store_hangs = false;
  bool defragmentation_hangs = false;
  // True if the cluster has committed entries that this member cannot apply. Only in this case do
  // clients gain by switching to another member. If a single server's disk hangs, or all members'
  // disks hang, nothing is committed, so no watcher misses anything.
  bool is_behind = false;
  // The reason why the member has halted (see histories.h), or "". A halted member is also behind.
  std::string divergence{};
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

// Returns the warning that a member with a slow disk adds to its Status response.
std::string describe_slow_disk();

// Decides whether a member is stalled. It counts ticks instead of reading the time, so that a
// process that was paused does not blame its disk.
class StallDetector {
 public:
  // Describes what the member is waiting for at one tick. A field is 0 if nothing is pending.
  struct Awaited {
    std::uint64_t log_write = 0;  // the number of the oldest write that is not synced
    std::uint64_t batch = 0;      // the number of the batch that the store is committing
    Duration time_for_batch{};    // the time that a healthy disk may need for that batch
    raft::Index entry = 0;        // the next entry, if it is committed and cannot be applied yet
    std::uint64_t defragmentation = 0;    // the number of the running defragmentation
    Duration time_for_defragmentation{};  // the time that a healthy disk may need to defragment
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
  Duration slow_for_{};  // how much longer the disk is reported as slow
};

}  // namespace conclave::replica
