#pragma once

#include <cstdint>

#include "conclave/base/error.h"

namespace conclave {

// Whether a call that has failed is worth another attempt.
enum class RetryAdvice : std::uint8_t {
  // Nothing was written. Make the same call again, after a pause if it has failed at once.
  try_again,
  // The call may have taken effect, or may still do so. Repeat it only if that does no harm, as
  // with a read, a wait or a conditional write. Otherwise read first.
  may_have_written,
  // You have cancelled the call, or its cause has to be dealt with first. This does not say that
  // nothing was written; the call's own documentation does.
  do_not_retry,
};

// `timed_out` counts as may_have_written, because the error does not tell which call it is from. A
// put or a transaction that has timed out was never sent, but a hand-over, a pause or a withdrawal
// goes on after its caller has stopped waiting.
//
// TaskQueue::add() writes in batches, so its error is only about the tasks that it has not added.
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
