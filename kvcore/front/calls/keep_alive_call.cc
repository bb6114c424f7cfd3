#include "conclave/front/calls/keep_alive_call.h"

#include <algorithm>

#include "conclave/api/calls.h"

namespace conclave::front {

void KeepAliveCall::on_message(std::string_view message) {
  if (last_) return;
  etcdserverpb::LeaseKeepAliveRequest request;
  if (const auto refusal = read_request(message, request)) return end_after_replies(*refusal);
  if (client().share.retains_too_much()) return end_after_replies(too_much_retained());
  const Clock::duration max_delay = max_delay_for(request.id());
  Renewal& renewal = in_flight_.emplace_back();
  renewal.came_at = calls().timers.now();
  renewal.request.set_id(request.id());  // without unknown fields, which may be long
  hold(in_flight_.size() * kBytesOfRenewal, MemoryKind::retained);
  if (in_flight_.size() + unsent_ >= kInFlightMax) hold_back();
  // The lease of a client that leaves meanwhile is not renewed.
  calls().renewal_rounds.add(max_delay, [this, weak = weak_from_this(), &renewal] {
    const auto self = weak.lock();
    if (self != nullptr && !is_ended()) submit(renewal);
  });
}

// The stream knows the time that is left only of the lease that it renewed last.
Clock::duration KeepAliveCall::max_delay_for(std::int64_t lease) const {
  if (!in_flight_.empty() || lease != renewed_.lease) return {};
  const Time now = calls().timers.now();
  return RenewalRounds::max_delay_of(now - renewed_.answered_at, renewed_.lasts_until - now);
}

void KeepAliveCall::submit(Renewal& renewal) {
  calls().handler.submit(
      api::LeaseKeepAliveCall{{&renewal.request, &renewal.response, credentials_.get()}},
      [this, self = shared_from_this(), &renewal](const api::Outcome& outcome) {
        calls().mailbox->run([this, self, &renewal, outcome] { take_answer(renewal, outcome); });
      });
}

void KeepAliveCall::take_answer(Renewal& renewal, const api::Outcome& outcome) {
  renewal.is_answered = true;
  renewal.outcome = outcome;
  while (!is_ended() && !in_flight_.empty() && in_flight_.front().is_answered) {
    const Renewal& first = in_flight_.front();
    // As with etcd an error ends the stream; the client opens another one.
    if (first.outcome.is_refused()) return end(status_of(first.outcome));
    const std::chrono::seconds ttl(std::clamp<std::int64_t>(first.response.ttl(), 0, kLongTtl_s));
    renewed_ = {first.request.id(), calls().timers.now(), first.came_at + ttl};
    ++unsent_;
    reply(framed(first.response));
    in_flight_.pop_front();
  }
  hold(in_flight_.size() * kBytesOfRenewal, MemoryKind::retained);
  if (in_flight_.empty() && last_) end(*last_);
}

void KeepAliveCall::on_drained() {
  unsent_ = 0;
  if (in_flight_.size() < kInFlightMax / 2) read_on();
}

void KeepAliveCall::give_up(api::Refusal reason) {
  if (reason != api::Refusal::stopped) return end(status_of(reason));
  end_after_replies(status_of(reason));
}

void KeepAliveCall::end_after_replies(const GrpcStatus& status) {
  if (!last_) last_ = status;
  if (in_flight_.empty()) end(*last_);
}

}  // namespace conclave::front
