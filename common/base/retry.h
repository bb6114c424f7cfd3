#pragma once

#include <cstdint>

#include "conclave/base/error.h"

namespace conclave {

enum class RetryAdvice : std::uint8_t {
  // Nothing was written. Repeat the call, but pause first if it failed immediately.
  try_again,
  // The call may have taken effect, or may take effect later. You can safely repeat a read, a wait
  // or a conditional write. Before you repeat any other call, read the current state.
  may_have_written,
  // You cancelled the call, or the cause of the error must be fixed first. The call may still have
  // written something; see its own documentation.
  do_not_retry,
};

// Returns whether to retry the call that failed with `error`. If TaskQueue::add() fails partway,
// the advice applies only to the tasks that it did not add.
//
// `timed_out` gives may_have_written, because some calls continue in the background after their
// timeout. These are an election's hand-over and pause, and Registration::withdraw(). However, a
// put or a transaction that fails with `timed_out` was never sent.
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
