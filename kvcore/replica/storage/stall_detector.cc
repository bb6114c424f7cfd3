#include "conclave/replica/storage/stall_detector.h"

#include "conclave/api/stall.h"

namespace conclave::replica {

std::string describe(const Stall& stall) {
  std::string text(api::kStallPrefix);
  if (stall.log_hangs) {
    text += "its disk has not finished a write to the log";
  } else if (stall.store_hangs) {
    text += "its disk has not finished a commit to the store";
  } else if (stall.defragmentation_hangs) {
    text += "its disk has not finished a defragmentation of the store";
  } else {
    text += "it has been waiting for the cluster's new entries or for a snapshot";
  }
  text += " for " + std::to_string(kStallTimeout.count()) + " s or more";
  if (stall.is_behind) text += "; it applies nothing, and sends its clients to other members";
  return text;
}

Duration StallDetector::Wait::count(std::uint64_t current, Duration tick) {
  length = current != 0 && current == number ? length + tick : Duration();
  number = current;
  return length;
}

Stall StallDetector::tick(const Awaited& awaited) {
  return {
      .log_hangs = log_write_.count(awaited.log_write, tick_) >= kStallTimeout,
      .store_hangs = batch_.count(awaited.batch, tick_) >= kStallTimeout + awaited.time_for_batch,
      .defragmentation_hangs = defragmentation_.count(awaited.defragmentation, tick_) >=
                               kStallTimeout + awaited.time_for_defragmentation,
      .is_behind = entry_.count(awaited.entry, tick_) >= kStallTimeout};
}

}  // namespace conclave::replica
