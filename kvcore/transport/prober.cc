#include "conclave/transport/prober.h"

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <iterator>
#include <utility>
#include <vector>

#include <netdb.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "conclave/base/os/resources.h"

namespace conclave::transport {
namespace {

constexpr std::chrono::milliseconds kConnectTime{1000};
// How long the prober waits for the peer to close an accepted connection. A dying process closes
// its descriptors one by one and may be descheduled in between. A live server sends its first bytes
// within this time.
constexpr std::chrono::milliseconds kHangUpTime{3000};
constexpr int kTries = 3;

}  // namespace

std::optional<SocketAddress> socket_address(const Url& url) {
  const auto found = resolve_host(url.host, url.port, AI_NUMERICHOST);
  if (!found) return std::nullopt;
  return found->front();
}

std::optional<SocketAddress> socket_address(const std::string& grpc_peer) {
  const std::size_t colon = grpc_peer.find(':');
  if (colon == std::string::npos) return std::nullopt;
  const Result<Url> url = parse_url("http://" + percent_decoded(grpc_peer.substr(colon + 1)));
  if (!url) return std::nullopt;
  return socket_address(*url);
}

bool lists_host(const std::string& grpc_target, const std::string& ip) {
  for (std::size_t before = grpc_target.find(':'); before != std::string::npos;) {
    const std::size_t end = grpc_target.find(',', before + 1);
    const auto address = socket_address(":" + grpc_target.substr(before + 1, end - before - 1));
    // A target with both families has its IPv4 addresses in the form of IPv6.
    if (address && (address->ip() == ip || address->ip() == "::ffff:" + ip)) return true;
    before = end;
  }
  return false;
}

// Takes the descriptor and the thread now: when a probe is needed, none may be left.
Prober::Prober()
    : wake_(needed_descriptor(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK))),
      thread_([this] { run(); }) {}

void Prober::probe(const SocketAddress& address, Done done) {
  const std::lock_guard lock(mutex_);
  if (stopping_) return;
  new_.push_back({.address = address, .done = std::move(done), .tries_left = kTries});
  eventfd_write(wake_.get(), 1);
}

void Prober::stop() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
    eventfd_write(wake_.get(), 1);
  }
  if (thread_.joinable()) thread_.join();
  new_.clear();
}

void Prober::run() {
  std::list<Probe> probes;
  while (true) {
    {
      const std::lock_guard lock(mutex_);
      if (stopping_) return;
      probes.splice(probes.end(), new_);
    }
    for (auto next = probes.begin(); next != probes.end();) {
      next = proceed(*next) ? std::next(next) : probes.erase(next);
    }
    wait(probes);
  }
}

// Returns whether the probe goes on.
bool Prober::proceed(Probe& probe) {
  const Outcome outcome = probe.fd ? check(probe) : connect(probe);
  if (outcome == Outcome::pending) return true;
  probe.fd.reset();
  probe.done(outcome == Outcome::refused);
  return false;
}

void Prober::wait(const std::list<Probe>& probes) const {
  std::vector<pollfd> fds{{wake_.get(), POLLIN, 0}};
  Clock::time_point until = Clock::now() + std::chrono::hours(1);
  for (const Probe& probe : probes) {
    fds.push_back({probe.fd.get(), static_cast<short>(probe.is_connected ? POLLIN : POLLOUT), 0});
    until = std::min(until, probe.deadline);
  }
  const auto wait = std::chrono::ceil<std::chrono::milliseconds>(until - Clock::now()).count();
  poll(fds.data(), fds.size(), static_cast<int>(std::max<std::int64_t>(wait, 0)));
  eventfd_t ignored = 0;
  eventfd_read(wake_.get(), &ignored);
}

Prober::Outcome Prober::connect(Probe& probe) {
  probe.fd.reset();
  if (probe.tries_left-- == 0) return Outcome::not_refused;
  probe.is_connected = false;
  probe.deadline = Clock::now() + kConnectTime;
  probe.fd =
      UniqueFd(socket(probe.address.family(), SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!probe.fd) return Outcome::not_refused;
  if (::connect(probe.fd.get(), probe.address.get(), probe.address.size) == 0 ||
      errno == EINPROGRESS) {
    return Outcome::pending;
  }
  return errno == ECONNREFUSED ? Outcome::refused : Outcome::not_refused;
}

Prober::Outcome Prober::check(Probe& probe) {
  pollfd polled{probe.fd.get(), static_cast<short>(probe.is_connected ? POLLIN : POLLOUT), 0};
  if (poll(&polled, 1, 0) <= 0 || polled.revents == 0) {
    return Clock::now() < probe.deadline ? Outcome::pending : Outcome::not_refused;
  }
  if (probe.is_connected) {
    char byte = 0;
    const bool is_alive = recv(probe.fd.get(), &byte, 1, MSG_DONTWAIT) > 0;
    return is_alive ? Outcome::not_refused : connect(probe);
  }
  int error = 0;
  socklen_t size = sizeof(error);
  getsockopt(probe.fd.get(), SOL_SOCKET, SO_ERROR, &error, &size);
  if (error == ECONNREFUSED) return Outcome::refused;
  if (error != 0) return Outcome::not_refused;
  probe.is_connected = true;
  probe.deadline = Clock::now() + kHangUpTime;
  return Outcome::pending;
}

}  // namespace conclave::transport
