#include "conclave/dns/server.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <memory>
#include <utility>
#include <vector>

#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>

namespace conclave::dns {
namespace {

constexpr std::size_t kConnectionsMax = 200;
constexpr auto kIdleMax = std::chrono::seconds(10);
constexpr auto kDescriptorPause = std::chrono::seconds(1);
constexpr std::size_t kMessageMax = 65'535;
// How many datagrams are answered before TCP connections get their turn.
constexpr int kDatagramsInARow = 100;
// Far below kConnectionsMax, so that the server reads a new connection before newer ones evict it.
constexpr int kAcceptsInARow = 10;

Error cannot_listen(const HostPort& at, const char* why) {
  return {Errc::io,
          "cannot listen on " + at.host + " port " + std::to_string(at.port) + ": " + why};
}

std::uint16_t port_of(const Socket& socket) {
  sockaddr_storage address{};
  socklen_t size = sizeof(address);
  ::getsockname(socket.fd(), reinterpret_cast<sockaddr*>(&address), &size);
  const bool v6 = address.ss_family == AF_INET6;
  return ntohs(v6 ? reinterpret_cast<const sockaddr_in6&>(address).sin6_port
                  : reinterpret_cast<const sockaddr_in&>(address).sin_port);
}

Result<std::unique_ptr<Socket>> open_socket(const HostPort& at, int type) {
  addrinfo hints{};
  hints.ai_flags = AI_NUMERICHOST | AI_PASSIVE;
  hints.ai_socktype = type;
  addrinfo* found = nullptr;
  const int error = ::getaddrinfo(at.host.c_str(), std::to_string(at.port).c_str(), &hints, &found);
  if (error != 0) return cannot_listen(at, ::gai_strerror(error));
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> address(found, ::freeaddrinfo);
  const int fd = ::socket(address->ai_family, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (fd < 0) return cannot_listen(at, std::strerror(errno));
  auto socket = std::make_unique<Socket>(fd);
  const int on = 1;
  if (type == SOCK_STREAM) {
    ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
  }
  if (::bind(fd, address->ai_addr, address->ai_addrlen) != 0 ||
      (type == SOCK_STREAM && ::listen(fd, SOMAXCONN) != 0)) {
    return cannot_listen(at, std::strerror(errno));
  }
  return socket;
}

// Takes the first whole message away; false: there is none yet.
bool take_message(std::string& received, std::string& message) {
  if (received.size() < 2) return false;
  const std::size_t size =
      static_cast<unsigned char>(received[0]) * 256U + static_cast<unsigned char>(received[1]);
  if (received.size() < size + 2) return false;
  message = received.substr(2, size);
  received.erase(0, size + 2);
  return true;
}

}  // namespace

Result<DnsServer> DnsServer::listen(const HostPort& at) {
  // The port that the system chooses for TCP may be in use for UDP; then try another one.
  for (int attempt = 1;; ++attempt) {
    auto tcp = open_socket(at, SOCK_STREAM);
    if (!tcp) return tcp.error();
    const std::uint16_t port = port_of(**tcp);
    auto udp = open_socket({at.host, port}, SOCK_DGRAM);
    if (udp) return DnsServer(std::move(*udp), std::move(*tcp), port);
    if (at.port != 0 || attempt == 10) return udp.error();
  }
}

void DnsServer::serve(const Answer& answer, int stop_fd) {
  for (;;) {
    std::vector<pollfd> sources{{stop_fd, POLLIN, 0}, {udp_->fd(), POLLIN, 0}};
    const bool accepts = BootClock::now() >= accepts_from_;
    sources.push_back({accepts ? tcp_->fd() : -1, POLLIN, 0});
    for (const Connection& connection : connections_) {
      const bool sends = !connection.to_send.empty();
      sources.push_back({connection.socket->fd(), static_cast<short>(sends ? POLLOUT : POLLIN), 0});
    }
    ::poll(sources.data(), sources.size(), connections_.empty() && accepts ? -1 : 1000);
    if (sources[0].revents != 0) return;
    if (sources[1].revents != 0) answer_datagrams(answer);
    const Instant now = BootClock::now();
    std::size_t i = 3;
    std::erase_if(connections_, [&](Connection& connection) {
      if (sources[i++].revents == 0) return now > connection.idle_since + kIdleMax;
      connection.idle_since = now;
      return !carry_on(connection, answer);
    });
    if (sources[2].revents != 0) accept_connections();
  }
}

void DnsServer::answer_datagrams(const Answer& answer) const {
  std::string query;
  for (int i = 0; i < kDatagramsInARow; ++i) {
    query.resize(kMessageMax);
    sockaddr_storage from{};
    socklen_t from_size = sizeof(from);
    auto* const sender = reinterpret_cast<sockaddr*>(&from);
    const ssize_t size = ::recvfrom(udp_->fd(), query.data(), query.size(), 0, sender, &from_size);
    if (size < 0) return;
    query.resize(static_cast<std::size_t>(size));
    const std::string reply = answer(query, /*over_udp=*/true);
    // If the reply is lost, the client asks again.
    if (!reply.empty()) ::sendto(udp_->fd(), reply.data(), reply.size(), 0, sender, from_size);
  }
}

void DnsServer::accept_connections() {
  for (int i = 0; i < kAcceptsInARow; ++i) {
    const int fd = ::accept4(tcp_->fd(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd < 0) {
      // The connection stays in the queue, so poll() would return at once, again and again.
      if (errno == EMFILE || errno == ENFILE) accepts_from_ = BootClock::now() + kDescriptorPause;
      return;
    }
    // Idle clients must not keep others out (RFC 7766, section 6.2.3).
    if (connections_.size() == kConnectionsMax) {
      connections_.erase(std::ranges::min_element(connections_, {}, &Connection::idle_since));
    }
    connections_.push_back(
        {.socket = std::make_unique<Socket>(fd), .idle_since = BootClock::now()});
  }
}

bool DnsServer::carry_on(Connection& connection, const Answer& answer) {
  if (connection.to_send.empty()) {
    char bytes[4096];
    const Socket::Received received = connection.socket->receive(bytes);
    if (received.is_end) return false;
    connection.received.append(bytes, received.bytes);
    for (std::string message; take_message(connection.received, message);) {
      const std::string reply = answer(message, /*over_udp=*/false);
      if (reply.empty()) return false;
      connection.to_send += static_cast<char>(reply.size() / 256);
      connection.to_send += static_cast<char>(reply.size() % 256);
      connection.to_send += reply;
    }
    if (connection.to_send.empty()) return true;
  }
  const std::optional<std::size_t> sent = connection.socket->send(connection.to_send);
  if (!sent) return false;
  connection.to_send.erase(0, *sent);
  return true;
}

}  // namespace conclave::dns
