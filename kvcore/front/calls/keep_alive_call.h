#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string_view>

#include "conclave/api/rpc.pb.h"
#include "conclave/front/grpc/grpc_call.h"

namespace conclave::front {

// LeaseKeepAlive. Passes renewals to the handler without waiting for earlier ones, so that many can
// share one log entry. Sends the replies in the order of the requests.
class KeepAliveCall final : public GrpcCall {
 public:
  KeepAliveCall(std::shared_ptr<Calls> calls, const Fields& head)
      : GrpcCall(std::move(calls), head, Kind::endless),
        credentials_(this->calls().credentials_of(head)) {}

  // A server that stops still answers the renewals in flight, since no other member will answer
  // them.
  void give_up(api::Refusal reason) override;

 private:
  static constexpr std::size_t kInFlightMax = 512;
  static constexpr std::int64_t kLongTtl_s = 86'400;   // the longest ones would overflow a Time
  static constexpr std::size_t kBytesOfRenewal = 512;  // here and in the node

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
    Time lasts_until{};  // at least
  };

  void on_message(std::string_view message) override;
  void on_last_message() override { end_after_replies({}); }
  void on_drained() override;

  Clock::duration max_delay_for(std::int64_t lease) const;
  void submit(Renewal& renewal);
  void take_answer(Renewal& renewal, const api::Outcome& outcome);
  void end_after_replies(const GrpcStatus& status);

  const std::unique_ptr<const api::Credentials> credentials_;
  // In the order of the requests. The handler uses the unanswered ones, also after the call has
  // ended.
  std::deque<Renewal> in_flight_;
  Renewed renewed_;                 // the last reply
  std::size_t unsent_ = 0;          // replies that are not sent yet
  std::optional<GrpcStatus> last_;  // ends the call when nothing is in flight any more
};

}  // namespace conclave::front
