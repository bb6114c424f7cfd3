#include "conclave/front/connections/liveness.h"

namespace conclave::front {

bool Liveness::allows_ping(Time now, std::uint64_t answers) {
  if (answers != answers_ || client_pinged_at_ == Time()) {
    answers_ = answers;
    early_pings_ = 0;
  } else if (now - client_pinged_at_ < limits_.ping_interval_min) {
    ++early_pings_;
  }
  client_pinged_at_ = now;
  return early_pings_ <= kEarlyPingsMax;
}

Liveness::Verdict Liveness::judge(Time now) {
  if (pinged_at_ > heard_at_) {
    const bool is_overdue =
        limits_.ping_timeout > Clock::duration() && now - pinged_at_ >= limits_.ping_timeout;
    return is_overdue ? Verdict::gone : Verdict::fine;
  }
  if (limits_.ping_interval == Clock::duration() || now - heard_at_ < limits_.ping_interval) {
    return Verdict::fine;
  }
  pinged_at_ = now;
  return Verdict::ping;
}

}  // namespace conclave::front
