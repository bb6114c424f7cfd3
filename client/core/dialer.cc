#include "conclave/client/core/dialer.h"

#include <algorithm>
#include <utility>

#include "conclave/client/core/failure_text.h"
#include "conclave/client/core/verdict.h"

namespace conclave::client {

namespace {

// How long a connection attempt may be unanswered before a parallel ("spare") attempt begins. Extra
// handshakes would burden a busy server, so the short timeout applies only after a member has
// failed. It allows about ten attempts within the usual session TTL.
constexpr Duration kDialTimeout = std::chrono::seconds(1);
constexpr Duration kShortDialTimeout = std::chrono::milliseconds(400);

}  // namespace

Dialer::Dialer(Executor& executor, Endpoints& endpoints, Random& random, ClientMonitor* monitor)
    : executor_(&executor),
      endpoints_(&endpoints),
      random_(&random),
      monitor_(monitor),
      connections_(executor, endpoints, random, monitor),
      lines_(endpoints.index_end()) {}

Dialer::WaiterId Dialer::wait(std::function<void()> ready) {
  const WaiterId id = next_waiter_++;
  waiters_.emplace(id, std::move(ready));
  if (!searching_) begin();
  for (Endpoints::Index index = 0; index < lines_.size(); ++index) {
    const Line& line = lines_[index];
    if (!line.retry_timer.is_set()) continue;
    dial_at(std::max(line.short_pause_ends_at, executor_->now()), index);
  }
  return id;
}

void Dialer::cancel(WaiterId waiter) {
  if (waiters_.erase(waiter) > 0 && waiters_.empty()) stop();
}

Error Dialer::failure() const {
  if (!last_failure_.empty()) return {Errc::unavailable, last_failure_};
  const Endpoints::Index current = endpoints_->current();
  const Endpoints::Index named = endpoints_->is_learned(current) ? endpoints_->given()[0] : current;
  return {Errc::unavailable, endpoints_->name(named) + ": no connection could be made in time"};
}

void Dialer::endpoints_changed() {
  lines_.resize(endpoints_->index_end());
  connections_.endpoints_changed();
  if (!searching_) return;
  stop();
  begin();
}

void Dialer::begin() {
  searching_ = true;
  order_ = endpoints_->rotation();
  std::ranges::rotate(order_, std::ranges::find(order_, endpoints_->current()));
  std::stable_partition(order_.begin() + 1, order_.end(),
                        [this](Endpoints::Index index) { return !endpoints_->is_learned(index); });
  begun_ = 0;
  last_failure_.clear();
  dial_next();
}

void Dialer::dial_next() {
  stagger_timer_.cancel();
  if (begun_ == order_.size()) return;
  const Endpoints::Index index = order_[begun_++];
  stagger_timer_.set(*executor_, executor_->now() + kStagger, [this] { dial_next(); });
  dial(index);
}

void Dialer::dial(Endpoints::Index index) {
  Line& line = lines_[index];
  const Instant now = executor_->now();
  // An attempt may still be in flight, possibly from an earlier search.
  const bool is_due = !line.dialing || now >= line.spare_at;
  if (is_due && line.open_dials < kOpenDialsMax) {
    const Duration timeout = connections_.suspects_a_member() ? kShortDialTimeout : kDialTimeout;
    line.spare_at = now + std::max(timeout, outage_.pause(now, *random_));
    connections_.note_dial(index, /*is_spare=*/std::exchange(line.dialing, true));
    ++line.open_dials;
    endpoints_->channel(index).connect(
        [this, index, alive = std::weak_ptr(alive_)](const CallStatus& status) {
          if (!alive.expired()) answered(index, status);
        });
  }
  line.spare_timer.cancel();
  // At the limit of open attempts, set no timer: the next attempt starts when an open attempt ends.
  if (line.open_dials == kOpenDialsMax) return;
  line.spare_timer.set(*executor_, line.spare_at, [this, index] { dial(index); });
}

void Dialer::answered(Endpoints::Index index, const CallStatus& status) {
  Line& line = lines_[index];
  --line.open_dials;
  line.dialing = false;
  line.spare_timer.cancel();
  if (!endpoints_->is_in_rotation(index)) return endpoints_->channel(index).close_connection();
  endpoints_->note_dial(index, is_answer(status));
  if (is_answer(status)) {
    line.backoff.reset();
    outage_.end();
    connections_.note_answer(connections_.current(index));
    if (!searching_) return;
    endpoints_->use(index);
    stop();
    return call_waiters();
  }
  // Failures of learned endpoints are not reported, because the user has not configured them.
  if (!endpoints_->is_learned(index)) report_failure(index, status);
  if (!searching_) return;
  const Instant now = executor_->now();
  line.short_pause_ends_at = now + line.backoff.next(*random_);
  outage_.note_failure(now);
  dial_at(std::max(line.short_pause_ends_at, now + outage_.pause(now, *random_)), index);
  dial_next();
}

void Dialer::report_failure(Endpoints::Index index, const CallStatus& status) {
  const std::string& name = endpoints_->name(index);
  const std::string failure = failure_text(name, status.message);
  connections_.note_failed_dial(index, failure);
  // A refused connection, for example because of the client's certificate, is a more useful error
  // than a dead member. So keep the refusal unless the refusing server is now unreachable.
  const bool keeps_refusal = tells_of_no_server(failure) && !last_failure_.empty() &&
                             !tells_of_no_server(last_failure_) &&
                             last_failure_.find(name + ": ") == std::string::npos;
  if (!keeps_refusal) last_failure_ = failure;
}

void Dialer::dial_at(Instant when, Endpoints::Index index) {
  lines_[index].retry_timer.set(*executor_, when, [this, index] { dial(index); });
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
  stagger_timer_.cancel();
  for (Line& line : lines_) {
    line.retry_timer.cancel();
    line.spare_timer.cancel();
  }
}

}  // namespace conclave::client
