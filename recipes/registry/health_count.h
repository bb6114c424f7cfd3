#pragma once

#include <algorithm>
#include <cstdint>

namespace conclave {

// Debounces a health check, so that one lost response changes nothing. A process becomes healthy
// after `rise` consecutive successes, and unhealthy after `fall` consecutive failures. It is
// neither until it first reaches one of these counts.
class HealthCount {
 public:
  enum class State : std::uint8_t { unknown, healthy, ill };

  HealthCount(int rise, int fall) : rise_(rise), fall_(fall) {}

  // Returns whether the state has changed.
  bool add(bool success) {
    in_a_row_ = success == last_ ? std::min(in_a_row_ + 1, std::max(rise_, fall_)) : 1;
    last_ = success;
    if (in_a_row_ < (success ? rise_ : fall_)) return false;
    const State now = success ? State::healthy : State::ill;
    const bool changed = now != state_;
    state_ = now;
    return changed;
  }
  State state() const { return state_; }

 private:
  int rise_;
  int fall_;
  bool last_ = false;
  int in_a_row_ = 0;
  State state_ = State::unknown;
};

}  // namespace conclave
