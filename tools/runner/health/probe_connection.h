#pragma once

#include <memory>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/os/resolver.h"
#include "conclave/base/os/socket.h"
#include "conclave/base/os/stop.h"
#include "conclave/runner/health/probe.h"

struct ssl_st;

namespace conclave {

// The error's message if the target has neither accepted nor refused the connection.
inline constexpr char kNoConnectionInTime[] = "no connection in time";

// The connection of one check, with TLS or without. All its calls end by the one `deadline`, and at
// once at a stop request. Errors: io.
class ProbeConnection {
 public:
  ProbeConnection(Instant deadline, const std::stop_token& stop)
      : deadline_(deadline), stop_(stop), stopped_(stop) {}

  // Connects to the first address that accepts. `context` is null for a target without TLS.
  Result<void> open(const ProbeTarget& target, const std::vector<SocketAddress>& addresses,
                    ssl_ctx_st* context);
  Result<void> send(std::string_view bytes);
  // Appends some bytes to `input`. Returns false if the other side has closed the connection.
  // `asks_for_end`: before it waits, it closes its own half. A server that keeps a connection until
  // its client leaves, as netcat does, then closes the other half.
  Result<bool> receive(std::string& input, bool asks_for_end = false);

 private:
  // Returns false if the socket is not ready in time, or by `earlier`.
  bool wait(short events, Instant earlier = Instant::max()) const;
  Result<void> connect(const SocketAddress& address, Instant until) const;
  Result<void> shake_hands(const ProbeTarget& target, ssl_st* ssl) const;

  Instant deadline_;
  std::stop_token stop_;
  StopEvent stopped_;
  std::unique_ptr<Socket> socket_;
  bool has_received_ = false;
  bool has_ended_ = false;
};

// Takes the reason for OpenSSL's latest failure. Empty if it has none.
std::string take_tls_reason();

// One question and its whole answer. Errors: io, with the reason why the target is not healthy.
Result<void> ask_by_http(ProbeConnection& connection, const ProbeTarget& target);
Result<void> ask_by_grpc(ProbeConnection& connection, const ProbeTarget& target);

}  // namespace conclave
