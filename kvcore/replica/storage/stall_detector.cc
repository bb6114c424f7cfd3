#include "conclave/replica/storage/stall_detector.h"

#include "conclave/api/stall.h"
#include "conclave/base/text/format.h"

namespace conclave::replica {

std::string describe(const Stall& stall) {
  std::string text(api::kStallPrefix);
  if (!stall.divergence.empty()) return text + stall.divergence;
  if (stall.log_hangs) {
    text += "its disk has not finished a write to the log";
  } else if (stall.store_hangs) {
    text += "its disk has not finished a commit to the store";
  } else if (stall.defragmentation_hangs) {
    text += "its disk has not finished a defragmentation of the store";
  } else if (stall.is_behind) {
    text += "it has been waiting for the cluster's new entries or for a snapshot";
  } else if (stall.forward_hangs) {
    text += "the network has not carried its writes to the Raft leader";
  } else {
    text += "no majority has acknowledged the Raft leader's new entries";
  }
  text += formatted(" for {} s or more", kStallTimeout.count());
  if (stall.is_behind) text += "; it applies nothing, and sends its clients to other members";
  return text;
}

std::string describe_slow_disk() {
  return formatted(
      "its disk is slow: a write to the log has taken {} s or more within the last {} s",
      kSlowWriteTime.count(), kSlowDiskMemory.count());
}

Duration StallDetector::Wait::count(std::uint64_t current, Duration tick) {
  length = current != 0 && current == number ? length + tick : Duration();
  number = current;
  return length;
}

Stall StallDetector::tick(const Awaited& awaited) {
  const Duration log_wait = log_write_.count(awaited.log_write, tick_);
  if (is_disk_slow()) slow_for_ -= tick_;
  // A write that hangs is reported as a stall while it lasts, and not as a slow disk afterwards.
  if (log_wait >= kSlowWriteTime)
    slow_for_ = log_wait < kStallTimeout ? kSlowDiskMemory : Duration();
  return {
      .log_hangs = log_wait >= kStallTimeout,
      .store_hangs = batch_.count(awaited.batch, tick_) >= kStallTimeout + awaited.time_for_batch,
      .defragmentation_hangs = defragmentation_.count(awaited.defragmentation, tick_) >=
                               kStallTimeout + awaited.time_for_defragmentation,
      .is_behind = entry_.count(awaited.entry, tick_) >= kStallTimeout};
}

}  // namespace conclave::replica
