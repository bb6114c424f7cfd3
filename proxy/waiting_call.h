#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "conclave/api/outcome.h"
#include "conclave/client/core/channel.h"
#include "conclave/proxy/connection_wait.h"
#include "conclave/proxy/upstream.h"

namespace conclave::proxy {

// A unary call, such as Lock, that blocks at the store until the client's turn comes. The
// destructor cancels the call, and the store then removes the client from the queue.
//
// Threads: the executor's tasks.
class WaitingCall {
 public:
  // Called once; it may destroy the call.
  using Done = std::function<void(const api::Outcome& outcome, const std::string& reply)>;

  WaitingCall(const Upstream& upstream, const std::string& token, std::string method,
              std::string request, Done done);

  bool was_sent() const { return stream_ != nullptr; }

 private:
  void open(const std::string& token);
  void closed(const CallStatus& status);

  const Upstream upstream_;
  const std::string method_;
  const std::string request_;
  Done done_;
  client::Endpoints::Index endpoint_ = 0;
  std::string reply_;
  std::unique_ptr<Stream> stream_;
  std::optional<ConnectionWait> connection_;
};

}  // namespace conclave::proxy
