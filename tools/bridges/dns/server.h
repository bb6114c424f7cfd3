#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <sys/socket.h>

#include "conclave/base/clock.h"
#include "conclave/base/os/socket.h"
#include "conclave/base/result.h"
#include "conclave/registry/instance.h"

namespace conclave::dns {

// Receives DNS queries and sends replies over UDP and TCP, on one thread.
class DnsServer {
 public:
  // Returns the reply to a message; empty: there is none. `client`: the bytes of its IP address.
  using Answer =
      std::function<std::string(std::string_view query, bool over_udp, std::string_view client)>;

  // Opens the same port for UDP and TCP; with port 0 the system chooses it. Errors: io: the address
  // is not numeric, is in use, or does not belong to this machine.
  static Result<DnsServer> listen(const HostPort& at);

  std::uint16_t port() const { return port_; }
  // The addresses at which other machines reach it, 4 or 16 bytes each: on a wildcard, those of the
  // machine's interfaces.
  std::vector<std::string> addresses() const;
  // Blocks until `stop_fd` is readable. While `is_cut_off` returns true, replies over UDP are a
  // little late. A client that asks several servers then takes the reply of another one.
  void serve(const Answer& answer, int stop_fd, const std::function<bool()>& is_cut_off = {});

 private:
  // Over TCP, each message is preceded by its length in two bytes.
  struct Connection {
    std::unique_ptr<Socket> socket;
    std::string client{};
    std::string received{};
    std::string to_send{};
    Instant idle_since{};
  };
  struct Datagram {
    std::string bytes{};
    sockaddr_storage to{};
    socklen_t to_size = 0;
    std::string control{};  // names the address that it comes from
    Instant due{};
  };

  DnsServer(std::unique_ptr<Socket> udp, std::unique_ptr<Socket> tcp, std::uint16_t port)
      : udp_(std::move(udp)), tcp_(std::move(tcp)), port_(port) {}

  void answer_datagrams(const Answer& answer, bool delays);
  void send(Datagram& datagram) const;
  // Sends the delayed replies that are due. Returns how long poll() may wait for the next.
  int send_delayed();
  void accept_connections();
  // False: the connection is to be closed.
  static bool carry_on(Connection& connection, const Answer& answer);

  std::unique_ptr<Socket> udp_;
  std::unique_ptr<Socket> tcp_;
  std::uint16_t port_;
  std::list<Connection> connections_;
  std::deque<Datagram> delayed_;
  Instant accepts_from_{};  // later than now after the process had no free descriptor
};

}  // namespace conclave::dns
