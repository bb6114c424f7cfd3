#include "conclave/client/blocking.h"

namespace conclave::client {

bool PendingCall::begin() {
  State queued = State::queued;
  return state_.compare_exchange_strong(queued, State::begun);
}

void PendingCall::notify_answered() {
  state_ = State::answered;
  wakeup_->notify();
}

std::optional<Error> PendingCall::wait_for_answer(const std::stop_token& stop, Errc if_under_way) {
  {
    const std::stop_callback on_stop(stop, [this] { wakeup_->notify(); });
    wakeup_->wait();
  }
  const State state = state_.exchange(State::given_up);
  if (state == State::answered) return std::nullopt;
  if (state == State::queued) return Error{Errc::cancelled, "stopped before anything was sent"};
  return Error{if_under_way, "stopped while waiting for the answer"};
}

}  // namespace conclave::client
