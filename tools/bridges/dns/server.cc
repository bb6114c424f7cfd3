#include "conclave/dns/server.h"

#include <algorithm>
#include <cerrno>
#include <exception>
#include <memory>
#include <system_error>
#include <utility>
#include <vector>

#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include "conclave/base/os/resolver.h"
#include "conclave/base/text/format.h"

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
// Longer than a healthy bridge needs to respond, and shorter than any client's timeout.
constexpr auto kCutOffDelay = std::chrono::milliseconds(50);

// Leaves at least half of the file descriptors for the cluster connection and for monitoring.
std::size_t dns_connections_that_fit() {
  rlimit files{};
  if (::getrlimit(RLIMIT_NOFILE, &files) != 0) return kConnectionsMax;
  return std::min<rlim_t>(kConnectionsMax, files.rlim_cur / 2);
}
constexpr std::size_t kDelayedMax = 1000;

Error cannot_listen(const HostPort& at, const std::string& why) {
  return {Errc::io, formatted("cannot listen on {} port {}: {}", at.host, at.port, why)};
}

Result<std::unique_ptr<Socket>> open_socket(const HostPort& at, int type) {
  const auto found = resolve_host(at.host, at.port, AI_NUMERICHOST | AI_PASSIVE);
  if (!found) return cannot_listen(at, found.error().message);
  const SocketAddress& address = found->front();
  const int fd = ::socket(address.family(), type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (fd < 0) return cannot_listen(at, std::generic_category().message(errno));
  auto socket = std::make_unique<Socket>(fd);
  const int on = 1;
  if (type == SOCK_STREAM) {
    ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
  } else if (address.family() == AF_INET6) {
    ::setsockopt(fd, IPPROTO_IPV6, IPV6_RECVPKTINFO, &on, sizeof(on));
  } else {
    ::setsockopt(fd, IPPROTO_IP, IP_PKTINFO, &on, sizeof(on));
  }
  if (::bind(fd, address.get(), address.size) != 0 ||
      (type == SOCK_STREAM && ::listen(fd, SOMAXCONN) != 0)) {
    return cannot_listen(at, std::generic_category().message(errno));
  }
  return socket;
}

// Returns the first message's length, including its prefix, or 0 if the message is incomplete.
std::size_t whole_message(const std::string& received) {
  if (received.size() < 2) return 0;
  const std::size_t size =
      2 + static_cast<unsigned char>(received[0]) * 256U + static_cast<unsigned char>(received[1]);
  return received.size() < size ? 0 : size;
}

std::string address_of(const sockaddr_storage& peer) {
  if (peer.ss_family != AF_INET6) {
    const in_addr& address = reinterpret_cast<const sockaddr_in&>(peer).sin_addr;
    return {reinterpret_cast<const char*>(&address), sizeof(address)};
  }
  const in6_addr& address = reinterpret_cast<const sockaddr_in6&>(peer).sin6_addr;
  const std::string bytes(reinterpret_cast<const char*>(&address), sizeof(address));
  return bytes.substr(IN6_IS_ADDR_V4MAPPED(&address) ? 12 : 0);
}

// A client accepts a reply only from the address to which it sent the query. recvmsg() reports that
// address and the interface in a control message, which the reply passes on to sendmsg(). This
// clears the interface, because the route back to the client may use another interface.
void forget_interface(msghdr& message) {
  cmsghdr* const header = CMSG_FIRSTHDR(&message);
  if (header == nullptr) return;
  if (header->cmsg_level == IPPROTO_IP) {
    reinterpret_cast<in_pktinfo*>(CMSG_DATA(header))->ipi_ifindex = 0;
    return;
  }
  auto* const info = reinterpret_cast<in6_pktinfo*>(CMSG_DATA(header));
  if (!IN6_IS_ADDR_LINKLOCAL(&info->ipi6_addr)) info->ipi6_ifindex = 0;
}

// A query that causes an exception gets no reply, and the server goes on.
std::string reply_to(const DnsServer::Answer& answer, std::string_view query, bool over_udp,
                     std::string_view client) {
  try {
    return answer(query, over_udp, client);
  } catch (const std::exception&) {
    return {};
  }
}

}  // namespace

Result<DnsServer> DnsServer::listen(const HostPort& at) {
  // The port that the system chooses for TCP may be in use for UDP. If so, try another port.
  for (int attempt = 1;; ++attempt) {
    auto tcp = open_socket(at, SOCK_STREAM);
    if (!tcp) return tcp.error();
    const std::uint16_t port = SocketAddress::of_socket((*tcp)->fd()).port();
    auto udp = open_socket({at.host, port}, SOCK_DGRAM);
    if (udp) return DnsServer(std::move(*udp), std::move(*tcp), port);
    if (at.port != 0 || attempt == 10) return udp.error();
  }
}

std::vector<std::string> DnsServer::addresses() const {
  const sockaddr_storage own = SocketAddress::of_socket(udp_->fd()).storage;
  const std::string bound = address_of(own);
  if (bound.find_first_not_of('\0') != std::string::npos) return {bound};
  const auto all = interface_addresses();
  if (!all) return {};
  std::vector<std::string> found;
  for (const InterfaceAddress& one : *all) {
    const int family = one.address.family();
    if (family != AF_INET && family != own.ss_family) continue;
    std::string bytes = address_of(one.address.storage);
    // Skip loopback and IPv6 link-local addresses, which other hosts cannot use.
    const bool is_local = family == AF_INET ? bytes.starts_with('\x7f')
                                            : bytes.starts_with('\0') || bytes.starts_with('\xfe');
    if (!is_local) found.push_back(std::move(bytes));
  }
  if (found.empty()) found.emplace_back("\x7f\0\0\1", 4);
  return found;
}

void DnsServer::serve(const Answer& answer, int stop_fd, const std::function<bool()>& is_cut_off) {
  for (;;) {
    int wait_ms = send_delayed();
    std::vector<pollfd> sources{{stop_fd, POLLIN, 0}, {udp_->fd(), POLLIN, 0}};
    const bool accepts = BootClock::now() >= accepts_from_;
    sources.push_back({accepts ? tcp_->fd() : -1, POLLIN, 0});
    for (const Connection& connection : connections_) {
      const bool sends = !connection.to_send.empty() || whole_message(connection.received) > 0;
      sources.push_back({connection.socket->fd(), static_cast<short>(sends ? POLLOUT : POLLIN), 0});
    }
    if (wait_ms < 0 && (!connections_.empty() || !accepts)) wait_ms = 1000;
    ::poll(sources.data(), sources.size(), wait_ms);
    if (sources[0].revents != 0) return;
    if (sources[1].revents != 0) answer_datagrams(answer, is_cut_off && is_cut_off());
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

void DnsServer::answer_datagrams(const Answer& answer, bool delays) {
  char query[kMessageMax];
  for (int i = 0; i < kDatagramsInARow; ++i) {
    sockaddr_storage from{};
    iovec bytes{query, sizeof(query)};
    alignas(cmsghdr) char control[CMSG_SPACE(sizeof(in6_pktinfo))];
    msghdr message{};
    message.msg_name = &from;
    message.msg_namelen = sizeof(from);
    message.msg_iov = &bytes;
    message.msg_iovlen = 1;
    message.msg_control = control;
    message.msg_controllen = sizeof(control);
    const ssize_t size = ::recvmsg(udp_->fd(), &message, 0);
    if (size < 0) return;
    std::string reply = reply_to(answer, {query, static_cast<std::size_t>(size)}, /*over_udp=*/true,
                                 address_of(from));
    if (reply.empty()) continue;
    forget_interface(message);
    Datagram datagram{
        std::move(reply), from, message.msg_namelen, {control, message.msg_controllen}};
    if (delays && delayed_.size() < kDelayedMax) {
      datagram.due = BootClock::now() + kCutOffDelay;
      delayed_.push_back(std::move(datagram));
    } else {
      send(datagram);
    }
  }
}

void DnsServer::send(Datagram& datagram) const {
  iovec bytes{datagram.bytes.data(), datagram.bytes.size()};
  msghdr message{};
  message.msg_name = &datagram.to;
  message.msg_namelen = datagram.to_size;
  message.msg_iov = &bytes;
  message.msg_iovlen = 1;
  message.msg_control = datagram.control.data();
  message.msg_controllen = datagram.control.size();
  // Ignore errors, because the client retries if the response is lost.
  ::sendmsg(udp_->fd(), &message, 0);
}

int DnsServer::send_delayed() {
  for (; !delayed_.empty(); delayed_.pop_front()) {
    const Duration left = delayed_.front().due - BootClock::now();
    if (left > Duration(0)) {
      return static_cast<int>(std::chrono::ceil<std::chrono::milliseconds>(left).count());
    }
    send(delayed_.front());
  }
  return -1;
}

void DnsServer::accept_connections() {
  for (int i = 0; i < kAcceptsInARow; ++i) {
    sockaddr_storage from{};
    socklen_t from_size = sizeof(from);
    const int fd = ::accept4(tcp_->fd(), reinterpret_cast<sockaddr*>(&from), &from_size,
                             SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd < 0) {
      // Pause accepting: the connection stays queued, so poll() would otherwise spin.
      if (errno == EMFILE || errno == ENFILE) accepts_from_ = BootClock::now() + kDescriptorPause;
      return;
    }
    // Idle clients must not keep others out (RFC 7766, section 6.2.3).
    if (connections_.size() >= dns_connections_that_fit()) {
      connections_.erase(std::ranges::min_element(connections_, {}, &Connection::idle_since));
    }
    connections_.push_back({.socket = std::make_unique<Socket>(fd),
                            .client = address_of(from),
                            .idle_since = BootClock::now()});
  }
}

// Handles one query at a time, so a client that never reads has at most one response buffered.
bool DnsServer::carry_on(Connection& connection, const Answer& answer) {
  if (connection.to_send.empty()) {
    if (whole_message(connection.received) == 0) {
      char bytes[4096];
      const Socket::Received received = connection.socket->receive(bytes);
      if (received.is_end) return false;
      connection.received.append(bytes, received.bytes);
    }
    const std::size_t size = whole_message(connection.received);
    if (size == 0) return true;
    const std::string reply =
        reply_to(answer, std::string_view(connection.received).substr(2, size - 2),
                 /*over_udp=*/false, connection.client);
    if (reply.empty()) return false;
    connection.received.erase(0, size);
    connection.to_send += static_cast<char>(reply.size() / 256);
    connection.to_send += static_cast<char>(reply.size() % 256);
    connection.to_send += reply;
  }
  const std::optional<std::size_t> sent = connection.socket->send(connection.to_send);
  if (!sent) return false;
  connection.to_send.erase(0, *sent);
  return true;
}

}  // namespace conclave::dns
