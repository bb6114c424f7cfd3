#include "conclave/front/calls/pacer.h"

#include <algorithm>
#include <utility>

namespace conclave::front {

void Pacer::sent(int responses, Work next) {
  if (waiting_.empty() && next_round_at_ <= timers_.now()) {
    pay(responses);
    return next();
  }
  waiting_.push_back(std::move(next));
  waiting_responses_ += responses;
  if (waiting_.size() == 1) timers_.at(next_round_at_, [this] { run_waiting(); });
}

void Pacer::pay(int responses) {
  next_round_at_ = std::max(next_round_at_, timers_.now() - kCredit) + responses * response_cost_;
}

void Pacer::run_waiting() {
  pay(std::exchange(waiting_responses_, 0));
  for (const Work& next : std::exchange(waiting_, {})) next();
}

}  // namespace conclave::front
