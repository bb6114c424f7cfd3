#include "conclave/client/core/dialer.h"

#include <algorithm>
#include <utility>

#include "conclave/api/errors.h"
#include "conclave/client/core/failure_text.h"

namespace conclave::client {

namespace {

// Sessions with the usual TTL outlast an outage of this length only if they renew right after it.
constexpr Duration kShortOutage = std::chrono::seconds(5);
constexpr Duration kLongestDialPause = std::chrono::seconds(2);
// Two failures that are further apart belong to different outages.
constexpr Duration kOutageGap = std::chrono::seconds(30);

// Any status from a server shows that it is reachable. The client can produce these three locally.
bool is_answer(const CallStatus& status) {
  using enum api::StatusCode;
  const auto code = static_cast<api::StatusCode>(status.code);
  return code != unavailable && code != deadline_exceeded && code != cancelled;
}

}  // namespace

Dialer::Dialer(Executor& executor, Endpoints& endpoints, Random& random)
    : executor_(&executor), endpoints_(&endpoints), random_(&random), lines_(endpoints.size()) {}

Dialer::~Dialer() {
  stop();
}

Dialer::WaiterId Dialer::wait(std::function<void()> ready) {
  const WaiterId id = next_waiter_++;
  waiters_.emplace(id, std::move(ready));
  if (!searching_) begin();
  for (Endpoints::Index index = 0; index < lines_.size(); ++index) {
    const Line& line = lines_[index];
    if (line.retry_timer != 0) dial_at(std::max(line.short_pause_ends_at, executor_->now()), index);
  }
  return id;
}

void Dialer::cancel(WaiterId waiter) {
  if (waiters_.erase(waiter) > 0 && waiters_.empty()) stop();
}

Error Dialer::failure() const {
  return {Errc::unavailable, last_failure_.empty() ? endpoints_->name(endpoints_->current()) +
                                                         ": no connection could be made in time"
                                                   : last_failure_};
}

void Dialer::begin() {
  searching_ = true;
  first_ = endpoints_->current();
  begun_ = 0;
  last_failure_.clear();
  dial_next();
}

void Dialer::dial_next() {
  executor_->cancel(std::exchange(stagger_timer_, 0));
  if (begun_ == lines_.size()) return;
  const Endpoints::Index index = (first_ + begun_++) % lines_.size();
  stagger_timer_ = executor_->run_at(executor_->now() + kStagger, [this] {
    stagger_timer_ = 0;
    dial_next();
  });
  dial(index);
}

void Dialer::dial(Endpoints::Index index) {
  Line& line = lines_[index];
  // An attempt of an earlier search may still be under way.
  if (std::exchange(line.dialing, true)) return;
  endpoints_->channel(index).connect(
      [this, index, alive = std::weak_ptr(alive_)](const CallStatus& status) {
        if (!alive.expired()) answered(index, status);
      });
}

void Dialer::answered(Endpoints::Index index, const CallStatus& status) {
  Line& line = lines_[index];
  line.dialing = false;
  if (is_answer(status)) {
    line.backoff.reset();
    failing_since_.reset();
    if (!searching_) return;
    endpoints_->use(index);
    stop();
    return call_waiters();
  }
  last_failure_ = failure_text(endpoints_->name(index), status.message);
  if (!searching_) return;
  line.short_pause_ends_at = executor_->now() + line.backoff.next(*random_);
  dial_at(std::max(line.short_pause_ends_at, executor_->now() + long_pause()), index);
  dial_next();
}

// Notes a failure. The pause grows with the outage, of which it stays a small part.
Duration Dialer::long_pause() {
  const Instant now = executor_->now();
  if (now - std::exchange(failed_at_, now) > kOutageGap) failing_since_.reset();
  if (!failing_since_) failing_since_ = now;
  const Duration most = std::min((now - *failing_since_ - kShortOutage) / 8, kLongestDialPause);
  return most > Duration::zero() ? Backoff(most, most).next(*random_) : Duration::zero();
}

void Dialer::dial_at(Instant when, Endpoints::Index index) {
  executor_->cancel(lines_[index].retry_timer);
  lines_[index].retry_timer = executor_->run_at(when, [this, index] {
    lines_[index].retry_timer = 0;
    dial(index);
  });
}

// A waiter may cancel others, wait again, or destroy the dialer.
void Dialer::call_waiters() {
  const WaiterId end = next_waiter_;
  const std::weak_ptr<bool> alive = alive_;
  while (!alive.expired() && !waiters_.empty() && waiters_.begin()->first < end) {
    const auto waiter = waiters_.extract(waiters_.begin());
    waiter.mapped()();
  }
}

void Dialer::stop() {
  searching_ = false;
  executor_->cancel(std::exchange(stagger_timer_, 0));
  for (Line& line : lines_) executor_->cancel(std::exchange(line.retry_timer, 0));
}

}  // namespace conclave::client
