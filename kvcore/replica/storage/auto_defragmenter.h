#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "conclave/base/clock.h"

namespace conclave::replica {

// Decides when a member defragments its store by itself. The quota counts only the pages in use,
// but etcd's alerts compare it with the size of the file, which does not shrink when history is
// removed. So a file of more than 95 % of the quota is shrunk once the data take less than 90 %.
class AutoDefragmenter {
 public:
  explicit AutoDefragmenter(std::uint64_t quota_bytes) : quota_bytes_(quota_bytes) {}

  // Call it at every tick. True: defragment now.
  bool is_due(std::uint64_t size_bytes, std::uint64_t size_in_use_bytes, Instant now) {
    const bool has_room = size_in_use_bytes < quota_bytes_ - quota_bytes_ / 10;
    if (!has_room) next_at_ = {};  // the store has filled again, so another copy is worth it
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
  // The copy is smaller, and sooner made, once a compaction has removed all that it will.
  static constexpr std::chrono::seconds kQuietPeriod{2};
  // After a copy that failed or did not help for long. The alert waits for twice as long.
  static constexpr std::chrono::minutes kPause{5};

  std::uint64_t quota_bytes_;
  std::optional<std::uint64_t> least_in_use_bytes_;  // since the file is too large
  Instant fell_at_{};
  Instant next_at_{};
};

}  // namespace conclave::replica
