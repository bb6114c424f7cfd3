#include <algorithm>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string_view>

#include "conclave/api/calls.h"
#include "conclave/api/rpc.pb.h"
#include "conclave/front/calls/streams.h"
#include "conclave/front/grpc/grpc_call.h"

namespace conclave::front {
namespace {

// LeaseKeepAlive. Passes renewals to the handler without waiting for earlier ones, so that many can
// share one log entry. Sends the replies in the order of the requests.
class KeepAliveCall final : public GrpcCall {
 public:
  KeepAliveCall(std::shared_ptr<Calls> calls, const Fields& head)
      : GrpcCall(std::move(calls), head, Kind::endless),
        credentials_(this->calls().credentials_of(head)) {}

  // A stopping server still responds to the renewals in flight, since no other member can.
  void give_up(api::Refusal reason) override {
    if (reason != api::Refusal::stopped) return end(reason);
    end_after_replies(reason);
  }

 private:
  static constexpr std::size_t kInFlightMax = 512;
  static constexpr std::int64_t kLongTtl_s = 86'400;   // longer TTLs could overflow a Time
  static constexpr std::size_t kBytesOfRenewal = 512;  // memory used here and in the node

  struct Renewal {
    etcdserverpb::LeaseKeepAliveRequest request;
    etcdserverpb::LeaseKeepAliveResponse response;
    api::Outcome outcome;
    bool is_answered = false;
    Time came_at{};
  };
  struct Renewed {
    std::int64_t lease = 0;
    Time answered_at{};
    Time lasts_until{};  // the lease lasts at least this long
  };

  void on_message(std::string_view message) override {
    if (last_) return;
    etcdserverpb::LeaseKeepAliveRequest request;
    if (auto read = read_request(message, request); !read) return end_after_replies(read);
    if (client().share.retains_too_much()) return end_after_replies(too_much_retained());
    const Clock::duration max_delay = max_delay_for(request.id());
    Renewal& renewal = in_flight_.emplace_back();
    renewal.came_at = calls().timers.now();
    renewal.request.set_id(request.id());  // without unknown fields, which may be long
    hold(in_flight_.size() * kBytesOfRenewal, MemoryKind::retained);
    if (in_flight_.size() + unsent_ >= kInFlightMax) hold_back();
    // If the client disconnects during the delay, its lease is not renewed.
    calls().renewal_rounds.add(max_delay, [this, weak = weak_from_this(), &renewal] {
      const auto self = weak.lock();
      if (self != nullptr && !is_ended()) submit(renewal);
    });
  }

  void on_last_message() override { end_after_replies({}); }

  void on_drained() override {
    unsent_ = 0;
    if (in_flight_.size() < kInFlightMax / 2) read_on();
  }

  // The stream knows the remaining TTL only for the lease that it renewed last.
  Clock::duration max_delay_for(std::int64_t lease) const {
    if (!in_flight_.empty() || lease != renewed_.lease) return {};
    const Time now = calls().timers.now();
    return RenewalRounds::max_delay_of(now - renewed_.answered_at, renewed_.lasts_until - now);
  }

  void submit(Renewal& renewal) {
    calls().handler.submit(
        api::LeaseKeepAliveCall{{&renewal.request, &renewal.response, credentials_.get()}},
        [this, self = shared_from_this(), &renewal](const api::Outcome& outcome) {
          calls().mailbox->run(
              [this, self, &renewal, outcome] { take_response(renewal, outcome); });
        });
  }

  void take_response(Renewal& renewal, const api::Outcome& outcome) {
    renewal.is_answered = true;
    renewal.outcome = outcome;
    while (!is_ended() && !in_flight_.empty() && in_flight_.front().is_answered) {
      const Renewal& first = in_flight_.front();
      // As with etcd an error ends the stream; the client opens another one.
      if (!first.outcome) return end(first.outcome);
      const std::chrono::seconds ttl(std::clamp<std::int64_t>(first.response.ttl(), 0, kLongTtl_s));
      renewed_ = {first.request.id(), calls().timers.now(), first.came_at + ttl};
      ++unsent_;
      reply(framed(first.response));
      in_flight_.pop_front();
    }
    hold(in_flight_.size() * kBytesOfRenewal, MemoryKind::retained);
    if (in_flight_.empty() && last_) end(*last_);
  }

  void end_after_replies(const api::Outcome& status) {
    if (!last_) last_ = status;
    if (in_flight_.empty()) end(*last_);
  }

  const std::unique_ptr<const api::Credentials> credentials_;
  // In request order. The handler may use an unanswered renewal even after the call has ended.
  std::deque<Renewal> in_flight_;
  Renewed renewed_;                   // the last reply
  std::size_t unsent_ = 0;            // replies that are not sent yet
  std::optional<api::Outcome> last_;  // ends the call when nothing is in flight any more
};

}  // namespace

std::shared_ptr<GrpcCall> make_keep_alive_call(std::shared_ptr<Calls> calls, const Fields& head) {
  return std::make_shared<KeepAliveCall>(std::move(calls), head);
}

}  // namespace conclave::front
