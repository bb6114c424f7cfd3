#include "conclave/proxy/waiting_call.h"

#include <utility>

#include "conclave/client/core/verdict.h"
#include "conclave/proxy/relayed.h"

namespace conclave::proxy {

WaitingCall::WaitingCall(const Upstream& upstream, const std::string& token, std::string method,
                         std::string request, Done done)
    : upstream_(upstream),
      method_(std::move(method)),
      request_(std::move(request)),
      done_(std::move(done)) {
  connection_.emplace(
      upstream, [this, token] { open(token); },
      [this] { std::exchange(done_, nullptr)(api::Refusal::no_leader, {}); });
}

// Uses a stream, since a unary call is a gRPC stream with one message in each direction.
void WaitingCall::open(const std::string& token) {
  endpoint_ = upstream_.endpoints.current();
  stream_ = upstream_.endpoints.channel(endpoint_).open(
      method_, token,
      {.message = [this](std::string_view bytes) { reply_ = bytes; },
       .closed = [this](const CallStatus& status) { closed(status); }});
  stream_->send(request_);
  stream_->finish_sending();
}

void WaitingCall::closed(const CallStatus& status) {
  const Done done = std::exchange(done_, nullptr);
  if (status.code == 0) return done({}, std::string(std::move(reply_)));
  // The client's next call must not go to the member that has just sent it away.
  if (client::judge(status).fate == client::Fate::not_carried_out)
    upstream_.endpoints.failed(endpoint_);
  done(relayed({Errc::unavailable, status.message}, status), {});
}

}  // namespace conclave::proxy
