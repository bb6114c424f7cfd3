#include "conclave/store/reply.h"

namespace conclave {

bool PendingReply::begin() {
  State queued = State::queued;
  return state_.compare_exchange_strong(queued, State::begun);
}

bool PendingReply::publish_response() {
  if (state_.exchange(State::answered) == State::given_up) return false;
  wakeup_->notify();
  return true;
}

std::optional<Error> PendingReply::wait_for_response(const Executor& executor,
                                                     const WaitLimit& limit) {
  {
    const std::stop_callback on_stop(limit.stop, [this] { nudge(); });
    Patience patience(executor, limit.slack);
    while (!is_answered() && !limit.stop.stop_requested()) {
      const std::optional<Duration> length = patience.next_wait(limit.deadline);
      if (!length) break;
      sleep_for(*length);
    }
  }
  const State state = give_up();
  if (state == State::answered) return std::nullopt;
  const bool has_begun = state == State::begun;
  if (!limit.stop.stop_requested()) return no_reply_error(executor, has_begun, limit.is_write);
  if (!has_begun) return Error{Errc::cancelled, "stopped before anything was sent"};
  return Error{limit.is_write ? Errc::unknown_outcome : Errc::cancelled,
               "stopped while waiting for the answer"};
}

}  // namespace conclave
