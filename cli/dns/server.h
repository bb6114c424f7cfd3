#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <stop_token>
#include <string>
#include <string_view>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/registry/instance.h"
#include "conclave/runner/guardian/unique_fd.h"

namespace conclave::cli {

// Receives DNS queries and sends replies over UDP and TCP, on one thread.
class DnsServer {
 public:
  // Returns the reply to a message; empty: there is none.
  using Answer = std::function<std::string(std::string_view query, bool over_udp)>;

  // Opens the same port for UDP and TCP; with port 0 the system chooses it. Errors: io: the address
  // is not numeric, is in use, or does not belong to this machine.
  static Result<DnsServer> listen(const HostPort& at);

  std::uint16_t port() const { return port_; }
  // Blocks until `stop` is requested.
  void serve(const Answer& answer, const std::stop_token& stop);

 private:
  // Over TCP, each message is preceded by its length in two bytes.
  struct Connection {
    UniqueFd fd;
    std::string received{};
    std::string to_send{};
    Instant idle_since{};
  };

  DnsServer(UniqueFd udp, UniqueFd tcp, std::uint16_t port)
      : udp_(std::move(udp)), tcp_(std::move(tcp)), port_(port) {}

  void answer_datagrams(const Answer& answer) const;
  void accept_connections();
  // False: the connection is to be closed.
  static bool carry_on(Connection& connection, const Answer& answer);

  UniqueFd udp_;
  UniqueFd tcp_;
  std::uint16_t port_;
  std::list<Connection> connections_;
  Instant accepts_from_{};  // later than now after the process had no free descriptor
};

}  // namespace conclave::cli
