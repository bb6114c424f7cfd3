#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "conclave/client/core/channel.h"
#include "conclave/client/core/txn_stream_policy.h"
#include "conclave/client/grpc/completions.h"
#include "conclave/store/timer.h"

namespace grpc {
class Channel;
}

namespace conclave::client {

// Carries a busy client's transactions on one stream, one at a time, if the server has
// api/txn_stream.h. The answers and statuses are those of unary calls, except that a request whose
// connection breaks always counts as sent.
//
// Threads: the executor's tasks. Destroying it cancels its transaction without a callback.
class TxnStream {
 public:
  TxnStream(Executor& executor, Completions& completions)
      : executor_(executor), completions_(completions) {}
  ~TxnStream();
  TxnStream(const TxnStream&) = delete;
  TxnStream& operator=(const TxnStream&) = delete;

  // Call this before each short transaction on a connected `channel`. Opens and closes the stream
  // as needed. Returns false if the transaction must be sent as a unary call.
  bool prepare(const std::shared_ptr<grpc::Channel>& channel, std::string_view token);
  // Whether a transaction is in flight.
  bool is_busy() const { return done_ != nullptr; }
  // Call this only right after prepare() has returned true.
  void send(const std::string& request, Instant deadline, Channel::UnaryDone done);

 private:
  class Call;

  void on_reply(const std::string& reply);
  void on_end(const CallStatus& status);
  void close_when_idle();
  void close();

  Executor& executor_;
  Completions& completions_;
  TxnStreamPolicy policy_;
  std::shared_ptr<Call> call_;  // null: no stream
  std::shared_ptr<grpc::Channel> channel_;
  std::string token_;
  bool is_served_ = false;   // the server's first message has come
  Channel::UnaryDone done_;  // of the transaction in flight
  Timer deadline_timer_;
  Timer idle_timer_;
};

}  // namespace conclave::client
