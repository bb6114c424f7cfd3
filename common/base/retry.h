#pragma once

#include <cstdint>

#include "conclave/base/error.h"

namespace conclave {

// Whether a call that has failed is worth another attempt.
enum class RetryAdvice : std::uint8_t {
  // Nothing was written. Repeat the call, but pause first if it failed immediately.
  try_again,
  // The call may have taken effect, or may still do so. Repeat it only if that does no harm, as
  // with a read, a wait or a conditional write. Otherwise read first.
  may_have_written,
  // You cancelled the call, or the cause of the error must be fixed first. The call may still have
  // written something; see its own documentation.
  do_not_retry,
};

// Classifies an error. `timed_out` counts as may_have_written, because its meaning depends on the
// call. A put or a transaction that timed out was never sent. But a hand-over, a pause or a
// withdrawal continues after its caller has stopped waiting.
//
// TaskQueue::add() writes in batches. The advice applies only to the tasks that it did not add.
inline RetryAdvice retry_advice(const Error& error) {
  switch (error.code) {
    case Errc::unavailable:
    case Errc::would_block:
      return RetryAdvice::try_again;
    case Errc::unknown_outcome:
    case Errc::timed_out:
      return RetryAdvice::may_have_written;
    default:
      return RetryAdvice::do_not_retry;
  }
}

}  // namespace conclave
