#pragma once

#include <algorithm>
#include <chrono>

namespace conclave::transport {

// The reconnect backoff of a lane. The lane redials at once when a stable link breaks, backs off
// exponentially after repeated failures, and waits a long, fixed time after a refusal.
class Redial {
 public:
  using Milliseconds = std::chrono::milliseconds;

  struct Pauses {
    Milliseconds min;
    Milliseconds max;
    Milliseconds refused;
  };

  explicit Redial(Pauses pauses) : pauses_(pauses) {}

  Milliseconds after_refusal() {
    failures_ = 0;
    return pauses_.refused;
  }
  // `lived` is how long the link was established; 0 if it never was.
  Milliseconds after_break(Milliseconds lived) {
    if (lived >= kStableLife) failures_ = 0;
    const Milliseconds pause = failures_ == 0 ? Milliseconds{0} : pause_of(failures_);
    failures_ = std::min(failures_ + 1, kFailuresMax);
    return pause;
  }

 private:
  static constexpr Milliseconds kStableLife{1000};
  static constexpr int kFailuresMax = 16;  // caps the exponent of the backoff

  Milliseconds pause_of(int failures) const {
    return std::min(pauses_.max, pauses_.min * (1 << (failures - 1)));
  }

  const Pauses pauses_;
  int failures_ = 0;
};

}  // namespace conclave::transport
