#include "conclave/base/os/clock_step.h"

#include <atomic>
#include <chrono>

// No installed header of gRPC declares this function. It is weak, because gRPC may drop it, and
// because some programs link this file without gRPC.
[[gnu::weak]] void grpc_kick_poller();

namespace conclave {

void wake_grpc_timers_after_clock_step() {
  using std::chrono::nanoseconds;
  constexpr std::chrono::milliseconds kStepMin{50};
  // Detect a step of the wall clock: nothing else changes the offset between these two clocks. The
  // first call counts as a step, because the clock may have been set since gRPC started. gRPC's
  // second timer thread is not woken. It times only reconnect pauses, which our own timers end.
  static std::atomic<nanoseconds> known_offset{};
  const nanoseconds offset = std::chrono::system_clock::now().time_since_epoch() -
                             std::chrono::steady_clock::now().time_since_epoch();
  if (std::chrono::abs(offset - known_offset.load(std::memory_order_relaxed)) < kStepMin) return;
  known_offset.store(offset, std::memory_order_relaxed);
  if (grpc_kick_poller != nullptr) grpc_kick_poller();
}

}  // namespace conclave
