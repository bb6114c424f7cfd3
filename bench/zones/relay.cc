#include "conclave/bench/zones/relay.h"

#include <array>
#include <cerrno>
#include <string>
#include <utility>
#include <vector>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include "conclave/base/check.h"
#include "conclave/bench/report/statistics.h"

#include "tests/support/process.h"

namespace conclave::bench {
namespace {

// `action` is bind() or connect(). The result is invalid if that fails. An accepted socket
// inherits TCP_NODELAY from its listener.
UniqueFd loopback_socket(int (*action)(int, const sockaddr*, socklen_t), std::uint16_t port) {
  UniqueFd socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const int on = 1;
  ::setsockopt(socket.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  if (action(socket.get(), reinterpret_cast<sockaddr*>(&address), sizeof(address)) != 0) return {};
  return socket;
}

UniqueFd loopback_listener(std::uint16_t port) {
  UniqueFd listener = loopback_socket(::bind, port);
  CONCLAVE_CHECK(listener && ::listen(listener.get(), SOMAXCONN) == 0, "a free port is taken");
  return listener;
}

UniqueFd accepted_by(const UniqueFd& listener) {
  return UniqueFd(::accept4(listener.get(), nullptr, nullptr, SOCK_CLOEXEC));
}

}  // namespace

std::uint16_t Relay::distant_port(std::uint16_t port) {
  const std::uint16_t distant = test::free_port();
  const auto listener = std::make_shared<UniqueFd>(loopback_listener(distant));
  thread_.watch(listener->get(), [this, listener, port] {
    const auto client = std::make_shared<UniqueFd>(accepted_by(*listener));
    const auto server = std::make_shared<UniqueFd>(loopback_socket(::connect, port));
    if (!*client || !*server) return;
    thread_.watch(client->get(), [this, client, server] { pass_on(client, server); });
    thread_.watch(server->get(), [this, client, server] { pass_on(server, client); });
  });
  return distant;
}

// Sending blocks while the receiver does not read. The measured programs always read.
void Relay::pass_on(const Socket& from, const Socket& to) {
  std::array<char, 64 << 10> bytes;  // NOLINT(*-member-init): zeroing it costs more than the rest
  const ssize_t size = ::recv(from->get(), bytes.data(), bytes.size(), MSG_DONTWAIT);
  if (size < 0 && errno == EAGAIN) return;
  if (size <= 0) {
    thread_.forget(from->get());
    return thread_.after_delay([to] { ::shutdown(to->get(), SHUT_WR); });
  }
  ++messages_;
  thread_.after_delay([to, piece = std::string(bytes.data(), static_cast<std::size_t>(size))] {
    ::send(to->get(), piece.data(), piece.size(), MSG_NOSIGNAL);
  });
}

double Relay::measure_round_trip_us() {
  constexpr int kRoundTrips = 100;
  const std::uint16_t port = test::free_port();
  const UniqueFd listener = loopback_listener(port);
  const UniqueFd client = loopback_socket(::connect, distant_port(port));
  const UniqueFd server = accepted_by(listener);
  const auto pass = [](const UniqueFd& from, const UniqueFd& to) {
    char byte = 0;
    ::send(from.get(), &byte, 1, MSG_NOSIGNAL);
    while (::recv(to.get(), &byte, 1, 0) < 0 && errno == EINTR) {
    }
  };
  std::vector<double> times_us;
  for (int i = 0; i < kRoundTrips; ++i) {
    const auto began = std::chrono::steady_clock::now();
    pass(client, server);
    pass(server, client);
    const auto took = std::chrono::steady_clock::now() - began;
    times_us.push_back(std::chrono::duration<double, std::micro>(took).count());
  }
  return spread_of(std::move(times_us)).median;
}

}  // namespace conclave::bench
