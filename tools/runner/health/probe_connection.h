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

// The TCP or TLS connection of one check. All calls share one `deadline`, and return at once at a
// stop request. They fail with `io`, or with `unavailable` if open() cannot connect.
class ProbeConnection {
 public:
  ProbeConnection(Instant deadline, const std::stop_token& stop)
      : deadline_(deadline), stop_(stop), stopped_(stop) {}

  // Connects to the first address that accepts. `context` is null for a target without TLS.
  Result<void> open(const ProbeTarget& target, const std::vector<SocketAddress>& addresses,
                    ssl_ctx_st* context);
  // Returns why open() could not connect to the last address, as a value of errno.
  int connect_error() const { return connect_error_; }
  Result<void> send(std::string_view bytes);
  // Appends received bytes to `input`. Returns false if the peer has closed the connection. With
  // `asks_for_end`, it shuts down the sending side before waiting. That makes a server such as
  // netcat, which waits for its client to leave, close the connection.
  Result<bool> receive(std::string& input, bool asks_for_end = false);

 private:
  // Waits for the poll() `events`. Returns false if the deadline or the time `earlier` comes first.
  bool wait(short events, Instant earlier = Instant::max()) const;
  // Returns 0, or a value of errno.
  int connect(const SocketAddress& address, Instant until, bool is_half_open) const;
  Result<void> shake_hands(const ProbeTarget& target, ssl_st* ssl) const;

  Instant deadline_;
  std::stop_token stop_;
  StopEvent stopped_;
  std::unique_ptr<Socket> socket_;
  int connect_error_ = 0;
  bool has_received_ = false;
  bool has_ended_ = false;
};

// Returns the reason for OpenSSL's latest failure, or "", and clears OpenSSL's error queue.
std::string take_tls_reason();

// These functions send one request and read the whole response. If the target is unhealthy, they
// fail with `io`, and the message says why.
Result<void> ask_by_http(ProbeConnection& connection, const ProbeTarget& target);
Result<void> ask_by_grpc(ProbeConnection& connection, const ProbeTarget& target);

}  // namespace conclave
