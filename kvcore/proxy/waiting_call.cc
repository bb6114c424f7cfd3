#include "conclave/proxy/waiting_call.h"

#include <chrono>
#include <utility>

#include "conclave/api/errors.h"
#include "conclave/client/core/verdict.h"

namespace conclave::proxy {

WaitingCall::WaitingCall(const Upstream& upstream, std::string token, std::string method,
                         std::string request, Channel::StreamSink sink)
    : upstream_(upstream),
      token_(std::move(token)),
      method_(std::move(method)),
      request_(std::move(request)),
      sink_(std::move(sink)) {
  if (upstream_.dialer.connected()) {
    open();
    return;
  }
  connecting_ = upstream_.dialer.wait([this] {
    connecting_ = 0;
    connect_timer_.cancel();
    open();
  });
  const Instant end = upstream_.executor.now() + std::chrono::seconds(5);
  connect_timer_.set(upstream_.executor, end, [this] {
    upstream_.dialer.cancel(std::exchange(connecting_, 0));
    closed({.code = static_cast<int>(api::StatusCode::unavailable), .message = "", .sent = false});
  });
}

WaitingCall::~WaitingCall() {
  upstream_.dialer.cancel(connecting_);
}

// Uses a stream, since a unary call is a gRPC stream with one message in each direction.
void WaitingCall::open() {
  endpoint_ = upstream_.endpoints.current();
  stream_ = upstream_.endpoints.channel(endpoint_).open(
      method_, token_,
      {.message = std::move(sink_.message),
       .closed = [this](const CallStatus& status) { closed(status); }});
  stream_->send(request_);
  stream_->finish_sending();
}

void WaitingCall::avoid_member() const {
  if (stream_ != nullptr) upstream_.endpoints.failed(endpoint_);
}

void WaitingCall::closed(const CallStatus& status) {
  // The client's next call must not go to the member that has just sent it away.
  if (client::judge(status).fate == client::Fate::not_carried_out) avoid_member();
  std::exchange(sink_.closed, nullptr)(status);
}

}  // namespace conclave::proxy
