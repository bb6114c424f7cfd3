#pragma once

#include <memory>
#include <string>

#include "conclave/client/core/channel.h"
#include "conclave/proxy/upstream.h"
#include "conclave/store/timer.h"

namespace conclave::proxy {

// A call with one request that may last for any time: Lock, which blocks at the store until the
// client's turn comes, or Snapshot. It first waits for a connection, for 5 s at most. The
// destructor cancels the call, and the store then removes the client from the queue.
//
// Threads: the executor's tasks.
class WaitingCall {
 public:
  // `sink.closed` may destroy the call. Without a connection it gets a status that is not `sent`.
  WaitingCall(const Upstream& upstream, std::string token, std::string method, std::string request,
              Channel::StreamSink sink);
  ~WaitingCall();

  WaitingCall(const WaitingCall&) = delete;
  WaitingCall& operator=(const WaitingCall&) = delete;

  // Null until the request is sent.
  Stream* stream() const { return stream_.get(); }
  // Makes later calls go to another member than this one has gone to.
  void avoid_member() const;

 private:
  void open();
  void closed(const CallStatus& status);

  const Upstream upstream_;
  const std::string token_;
  const std::string method_;
  const std::string request_;
  Channel::StreamSink sink_;
  client::Dialer::WaiterId connecting_ = 0;
  Timer connect_timer_;
  client::Endpoints::Index endpoint_ = 0;
  std::unique_ptr<Stream> stream_;
};

}  // namespace conclave::proxy
