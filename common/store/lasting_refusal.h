#pragma once

#include <algorithm>
#include <chrono>

#include "conclave/base/clock.h"
#include "conclave/base/error.h"

namespace conclave {

// Lengthens the pauses between attempts while the cluster refuses a login or denies a permission.
// Only an operator can fix that, and each attempt may cost the cluster a password check. The pause
// is half of the time that the refusal has lasted, so a brief refusal causes no delay.
class LastingRefusal {
 public:
  static constexpr Duration kLongestPause = std::chrono::seconds(30);

  // The pause after an attempt that has failed with `error`. It is `usual` or longer.
  Duration pause(Instant now, const Error& error, Duration usual) {
    if (error.code != Errc::permission_denied && error.reason != ErrorReason::login_refused) {
      return usual;
    }
    if (now > over_at_) since_ = now;
    const Duration length = std::max(usual, std::min((now - since_) / 2, kLongestPause));
    over_at_ = now + length + kTimeForAttempt;
    return length;
  }

 private:
  static constexpr Duration kTimeForAttempt = std::chrono::seconds(10);

  Instant since_{};
  // Success does not end a refusal, because the cluster may allow a read and refuse the next write.
  Instant over_at_ = Instant::min();
};

}  // namespace conclave
