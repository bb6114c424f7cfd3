#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "conclave/base/clock.h"

namespace conclave::replica {

// Decides when a member defragments its store automatically. The quota counts only pages in use,
// but etcd's alerts compare the quota with the file's size, which compaction does not reduce. So
// the file is defragmented if it exceeds 95 % of the quota while the data take less than 90 %.
class AutoDefragmenter {
 public:
  explicit AutoDefragmenter(std::uint64_t quota_bytes) : quota_bytes_(quota_bytes) {}

  // Call this at every tick. Returns true if the store should be defragmented now.
  bool is_due(std::uint64_t size_bytes, std::uint64_t size_in_use_bytes, Instant now) {
    const bool has_room = size_in_use_bytes < quota_bytes_ - quota_bytes_ / 10;
    if (!has_room) next_at_ = {};  // the store has refilled, so cancel the pause
    if (!has_room || size_bytes <= quota_bytes_ - quota_bytes_ / 20) {
      least_in_use_bytes_.reset();
      return false;
    }
    if (!least_in_use_bytes_ || size_in_use_bytes < *least_in_use_bytes_) {
      least_in_use_bytes_ = size_in_use_bytes;
      fell_at_ = now;
    }
    if (now - fell_at_ < kQuietPeriod || now < next_at_) return false;
    next_at_ = now + kPause;
    return true;
  }

 private:
  // Wait until the data have stopped shrinking for this long, because a smaller copy is faster.
  static constexpr std::chrono::seconds kQuietPeriod{2};
  // The pause between attempts, in case an attempt does not help. etcd's alert takes twice as long.
  static constexpr std::chrono::minutes kPause{5};

  std::uint64_t quota_bytes_;
  std::optional<std::uint64_t> least_in_use_bytes_;  // the minimum since the file became too large
  Instant fell_at_{};
  Instant next_at_{};
};

}  // namespace conclave::replica
