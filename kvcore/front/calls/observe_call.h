#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "conclave/api/election.pb.h"
#include "conclave/api/watch_message.h"
#include "conclave/front/calls/call_sink.h"
#include "conclave/front/grpc/grpc_call.h"
#include "conclave/front/memory/call_room.h"

namespace conclave::front {

// Election.Observe: reports the leader and each value that it proclaims. While there is no leader,
// the call watches the candidates' keys and asks for the leader after each change, so that it never
// reports a candidate that did not lead.
class ObserveCall final : public GrpcCall {
 public:
  ObserveCall(std::shared_ptr<Calls> calls, const Fields& head)
      : GrpcCall(std::move(calls), head, Kind::endless),
        credentials_(this->calls().credentials_of(head)) {}

  void give_up(api::Refusal reason) override;

 private:
  friend class CallSink<ObserveCall>;
  static constexpr bool kAsksWhenTold = true;

  void on_message(std::string_view message) override;
  void on_last_message() override;
  void on_drained() override { acknowledge(); }
  void on_over() override;

  void ask();
  void take_leader(std::optional<api::Refusal> refusal);
  void watch(std::int64_t after);
  void take(const api::WatchBatch& batch);
  void take(const etcdserverpb::WatchResponse& response);
  void tell(const etcdserverpb::ResponseHeader& header, const mvccpb::KeyValue& kv);
  void acknowledge();

  const std::shared_ptr<const api::Credentials> credentials_;
  // Reads the leader: the oldest candidate. The answer has a revision even if there is none, so the
  // watch can begin right after it.
  etcdserverpb::RangeRequest oldest_;
  etcdserverpb::RangeResponse response_;
  CallRoom room_{client().share, response_};
  bool is_asking_ = false;
  std::shared_ptr<CallSink<ObserveCall>> sink_;
  std::unique_ptr<WatchStream> stream_;
  std::int64_t watch_id_ = 0;  // of the latest watch; messages of others are ignored
  std::string leader_;         // its key; empty: there is none
  std::string told_leader_;
  std::int64_t told_revision_ = 0;
  std::uint64_t told_count_ = 0;
  bool has_unacknowledged_ = false;  // messages of stream_
};

}  // namespace conclave::front
