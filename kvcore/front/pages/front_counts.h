#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "conclave/base/metrics.h"

namespace conclave::front {

// Why the server refused or ended a connection.
enum class Cut {
  too_many,
  slow_handshake,
  failed_handshake,
  slow_head,
  resets,
  pings,
  protocol,
  silence,
  memory
};

// Counts what happens on a front's connections. Use it on the loop's thread only, except for cut(),
// which any thread may call.
class FrontCounts {
 public:
  std::uint64_t opened = 0;
  std::uint64_t closed = 0;
  std::uint64_t received_bytes = 0;
  std::uint64_t sent_bytes = 0;
  std::uint64_t found_healthy = 0;  // answers of /health
  std::uint64_t found_unhealthy = 0;
  std::uint64_t held_bytes = 0;  // of the MemoryBudget, at the last look

  std::uint64_t open() const { return opened - closed; }
  void cut(Cut why) {
    cuts_[static_cast<std::size_t>(why)].fetch_add(1, std::memory_order_relaxed);
  }
  void write_metrics(MetricsText& text) const;

 private:
  static constexpr std::array<std::string_view, 9> kCuts{
      "too_many",       "slow_handshake", "failed_handshake", "slow_head", "too_many_resets",
      "too_many_pings", "protocol_error", "silence",          "memory"};

  std::array<std::atomic<std::uint64_t>, kCuts.size()> cuts_{};
};

}  // namespace conclave::front
