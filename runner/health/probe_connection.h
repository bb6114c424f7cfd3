#pragma once

#include <memory>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/os/host_lookups.h"
#include "conclave/base/os/socket.h"
#include "conclave/base/os/stop.h"
#include "conclave/runner/health/probe.h"

struct ssl_ctx_st;
struct ssl_st;
struct x509_store_st;

namespace conclave {

// The one time by which all steps of a check must have ended; a stop request ends them at once.
class ProbeDeadline {
 public:
  ProbeDeadline(Instant at, const std::stop_token& stop) : at_(at), stop_(stop), stopped_(stop) {}

  Instant at() const { return at_; }
  const std::stop_token& stop() const { return stop_; }
  bool has_passed() const { return stop_.stop_requested() || BootClock::now() >= at_; }
  // Returns false if `fd` is not ready in time, or by `earlier`.
  bool wait(int fd, short events, Instant earlier = Instant::max()) const;

 private:
  Instant at_;
  std::stop_token stop_;
  StopEvent stopped_;
};

// A connection, with TLS or without, whose calls block until the deadline at most. Errors: io.
class ProbeConnection {
 public:
  ProbeConnection(std::unique_ptr<Socket> socket, const ProbeDeadline& deadline)
      : socket_(std::move(socket)), deadline_(&deadline) {}

  Result<void> send(std::string_view bytes);
  // Appends some bytes to `input`. Returns false if the other side has closed the connection.
  // `asks_for_end`: before it waits, it closes its own half. A server that keeps a connection until
  // its client leaves, as netcat does, then closes the other half.
  Result<bool> receive(std::string& input, bool asks_for_end = false);

 private:
  std::unique_ptr<Socket> socket_;
  const ProbeDeadline* deadline_;
  bool has_received_ = false;
  bool has_ended_ = false;
};

// Makes the connections to one target. Errors: io.
class ProbeDialer {
 public:
  explicit ProbeDialer(ProbeTarget target) : target_(std::move(target)), lookups_(target_.port) {}

  const ProbeTarget& target() const { return target_; }
  // Reads the TLS files. Null if the target has no TLS.
  Result<std::shared_ptr<ssl_ctx_st>> tls_context();
  Result<ProbeConnection> connect(const ProbeDeadline& deadline);

 private:
  Result<std::vector<SocketAddress>> resolve(const ProbeDeadline& deadline);
  Result<void> shake_hands(ssl_st* ssl, int fd, const ProbeDeadline& deadline) const;

  const ProbeTarget target_;
  HostLookups lookups_;
  std::shared_ptr<x509_store_st> system_cas_;  // kept, since reading them takes long
};

// One question and its whole answer. Errors: io, with the reason why the target is not healthy.
Result<void> ask_by_http(ProbeConnection& connection, const ProbeTarget& target);
Result<void> ask_by_grpc(ProbeConnection& connection, const ProbeTarget& target);

}  // namespace conclave
