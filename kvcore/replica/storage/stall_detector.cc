#include "conclave/replica/storage/stall_detector.h"

#include "conclave/api/stall.h"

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
  text += " for " + std::to_string(kStallTimeout.count()) + " s or more";
  if (stall.is_behind) text += "; it applies nothing, and sends its clients to other members";
  return text;
}

std::string describe_slow_disk() {
  return "its disk is slow: a write to the log has taken " +
         std::to_string(kSlowWriteTime.count()) + " s or more within the last " +
         std::to_string(kSlowDiskMemory.count()) + " s";
}

Duration StallDetector::Wait::count(std::uint64_t current, Duration tick) {
  length = current != 0 && current == number ? length + tick : Duration();
  number = current;
  return length;
}

Stall StallDetector::tick(const Awaited& awaited) {
  const Duration log_wait = log_write_.count(awaited.log_write, tick_);
  if (is_disk_slow()) slow_for_ -= tick_;
  // A write that hangs is a stall, which is reported only while it lasts.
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
