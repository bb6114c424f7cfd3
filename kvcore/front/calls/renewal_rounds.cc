#include "conclave/front/calls/renewal_rounds.h"

#include <algorithm>
#include <utility>

namespace conclave::front {
namespace {

constexpr int kBusyPerSecond = 16;
// Conclave's clients abandon a silent member after 250 ms at the earliest, so stay below that.
constexpr std::chrono::milliseconds kRenewalDelayMax{200};
// A session must survive an outage of half its TTL, so TTLs up to 5 s leave no time for a delay.
constexpr std::chrono::milliseconds kLeaseReserve{3500};

}  // namespace

Clock::duration RenewalRounds::max_delay_of(Clock::duration silence, Clock::duration left) {
  return std::clamp<Clock::duration>(std::min(silence / 4, (left - kLeaseReserve) / 10), {},
                                     kRenewalDelayMax);
}

// The delay counts from the last round, so the first renewal after a pause does not wait.
void RenewalRounds::add(Clock::duration max_delay, Work submit) {
  waiting_.push_back(std::move(submit));
  const Time due = last_round_at_ + max_delay;
  if (!count_and_check_busy() || due <= timers_.now()) return run_round();
  if (due >= next_round_at_) return;
  next_round_at_ = due;
  timers_.at(due, [this] {
    if (next_round_at_ <= timers_.now()) run_round();
  });
}

bool RenewalRounds::count_and_check_busy() {
  const Clock::duration passed = timers_.now() - counted_since_;
  if (passed >= std::chrono::seconds(1)) {
    was_busy_ = counted_ >= kBusyPerSecond && passed < std::chrono::seconds(2);
    counted_since_ = timers_.now();
    counted_ = 0;
  }
  return ++counted_ > kBusyPerSecond || was_busy_;
}

void RenewalRounds::run_round() {
  last_round_at_ = timers_.now();
  next_round_at_ = Time::max();
  for (const Work& submit : std::exchange(waiting_, {})) submit();
}

}  // namespace conclave::front
