#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "conclave/api/watch_message.h"
#include "conclave/front/calls/call_sink.h"
#include "conclave/front/grpc/grpc_call.h"
#include "conclave/front/memory/watch_room.h"

namespace conclave::front {

// Watch. The core delivers a round of responses without waiting for the client. It delivers the
// next one when all of them are sent and the Pacer allows it. The core encodes the responses, and
// streams share their bytes.
class WatchCall final : public GrpcCall {
 public:
  WatchCall(std::shared_ptr<Calls> calls, const Fields& head)
      : GrpcCall(std::move(calls), head, Kind::endless),
        credentials_(this->calls().credentials_of(head)) {}

  void give_up(api::Refusal reason) override;

 private:
  // The most requests that may be on their way to the core at a time.
  static constexpr int kRequestsMax = 64;
  // Bounds the memory of unsent responses. The core delivers one round at a time, so a stream
  // should never reach this limit. If it does, the server ends it and the client resumes.
  static constexpr int kUnacknowledgedMax = 4096;

  friend class CallSink<WatchCall>;
  static constexpr bool kAsksWhenTold = false;

  void on_open() override;
  void on_message(std::string_view message) override;
  // As in etcd, a client that sends no more requests goes on watching.
  void on_last_message() override {}
  void on_drained() override;
  void on_over() override;

  void take(api::WatchBatch batch);

  std::unique_ptr<const api::Credentials> credentials_;  // until sink_ takes them
  std::shared_ptr<CallSink<WatchCall>> sink_;
  const std::shared_ptr<WatchRoom> room_ = std::make_shared<WatchRoom>(lasting_share());
  std::unique_ptr<WatchStream> stream_;
  int requests_under_way_ = 0;        // that the core has not taken yet
  int unacknowledged_ = 0;            // responses delivered since the last acknowledge()
  std::uint64_t requests_bytes_ = 0;  // of those under way
  std::uint64_t watchers_bytes_ = 0;  // that the core holds for this stream
};

}  // namespace conclave::front
