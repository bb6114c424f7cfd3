#include "conclave/base/os/acceptor.h"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <string>
#include <utility>

#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "conclave/base/os/resolver.h"
#include "conclave/base/os/resources.h"
#include "conclave/base/text/format.h"

namespace conclave {
namespace {

constexpr int kExhaustedPauseMs = 100;
constexpr std::chrono::minutes kShortageReportPause{1};
constexpr rlim_t kLimitForFullReserve = 320;
// TCP keep-alive: after 30 s of silence the system probes the other end up to 6 times, 10 s apart,
// and then closes the connection.
constexpr int kKeepAliveIdle_s = 30;
constexpr int kKeepAliveInterval_s = 10;
constexpr int kKeepAliveProbes = 6;

void turn_on(int fd, int level, int option, int on = 1) {
  setsockopt(fd, level, option, &on, sizeof(on));
}

UniqueFd stream_socket(int family) {
  return UniqueFd(socket(family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
}

// Sets errno if it returns false.
bool bind_to(int fd, SocketAddress address, std::uint16_t port, bool is_only_one) {
  turn_on(fd, SOL_SOCKET, SO_REUSEADDR);
  // Accepted connections inherit these options. Without keep-alive, a connection whose client
  // vanished would stay open for ever, with all that its calls hold.
  turn_on(fd, IPPROTO_TCP, TCP_NODELAY);
  turn_on(fd, SOL_SOCKET, SO_KEEPALIVE);
  turn_on(fd, IPPROTO_TCP, TCP_KEEPIDLE, kKeepAliveIdle_s);
  turn_on(fd, IPPROTO_TCP, TCP_KEEPINTVL, kKeepAliveInterval_s);
  turn_on(fd, IPPROTO_TCP, TCP_KEEPCNT, kKeepAliveProbes);
  auto* const any = reinterpret_cast<sockaddr*>(&address.storage);
  if (address.family() == AF_INET6) {
    turn_on(fd, IPPROTO_IPV6, IPV6_V6ONLY, is_only_one ? 0 : 1);
    reinterpret_cast<sockaddr_in6*>(any)->sin6_port = htons(port);
  } else {
    reinterpret_cast<sockaddr_in*>(any)->sin_port = htons(port);
  }
  return bind(fd, any, address.size) == 0;
}

// 0 if there is no such file.
std::uint64_t inode_of(const char* path) {
  struct stat found {};
  return lstat(path, &found) == 0 ? found.st_ino : 0;
}

// Whether the file is a socket on which no process listens any more.
bool is_abandoned(const sockaddr_un& address) {
  struct stat found {};
  if (lstat(address.sun_path, &found) != 0 || !S_ISSOCK(found.st_mode)) return false;
  const UniqueFd probe = stream_socket(AF_UNIX);
  const auto* any = reinterpret_cast<const sockaddr*>(&address);
  return probe && connect(probe.get(), any, sizeof(address)) != 0 && errno == ECONNREFUSED;
}

std::string shortage_text(const Url& url) {
  rlimit limit{};
  getrlimit(RLIMIT_NOFILE, &limit);
  return formatted(
      "new connections to {} have to wait, because the limit of {} open files is nearly reached; "
      "look for a client that leaks connections, or raise the limit (LimitNOFILE, ulimit -n)",
      url.text(), limit.rlim_cur);
}

}  // namespace

Result<std::unique_ptr<Acceptor>> Acceptor::bind(const Url& url, int reserved_descriptors) {
  std::unique_ptr<Acceptor> acceptor(new Acceptor(url, reserved_descriptors));
  if (Result<void> bound = acceptor->bind_all(); !bound) return bound.error();
  return acceptor;
}

Acceptor::~Acceptor() {
  stop();
}

Result<void> Acceptor::bind_all() {
  if (url_.is_local()) return bind_local();
  const auto addresses = resolve_host(url_.host, url_.port, AI_PASSIVE);
  int why = EADDRNOTAVAIL;
  if (!addresses) return failure(why);
  for (const SocketAddress& address : *addresses) {
    UniqueFd fd = stream_socket(address.family());
    if (fd && bind_to(fd.get(), address, url_.port, addresses->size() == 1)) {
      url_.port = SocketAddress::of_socket(fd.get()).port();
      listeners_.push_back(std::move(fd));
      continue;
    }
    why = errno;
    // A name may also resolve to an address family that this host does not have: skip it. A port
    // that is in use or forbidden is an error in any family.
    if (why == EADDRINUSE || why == EACCES) return failure(why);
  }
  return listeners_.empty() ? failure(why) : Result<void>();
}

Result<void> Acceptor::bind_local() {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (url_.socket_path.size() >= sizeof(address.sun_path)) return failure(ENAMETOOLONG);
  url_.socket_path.copy(address.sun_path, url_.socket_path.size());
  if (is_abandoned(address)) unlink(address.sun_path);
  UniqueFd fd = stream_socket(AF_UNIX);
  const auto* any = reinterpret_cast<const sockaddr*>(&address);
  // Listen at once: another server that starts now would take a file without a listener for an
  // abandoned one.
  if (!fd || ::bind(fd.get(), any, sizeof(address)) != 0 || listen(fd.get(), SOMAXCONN) != 0) {
    return failure(errno);
  }
  listeners_.push_back(std::move(fd));
  socket_inode_ = inode_of(address.sun_path);
  return {};
}

Error Acceptor::failure(int why) const {
  return errno_error("cannot listen on " + url_.text(), why);
}

Result<void> Acceptor::start(Take take, OnShortage on_shortage) {
  for (const UniqueFd& listener : listeners_) {
    if (listen(listener.get(), SOMAXCONN) != 0) return failure(errno);
  }
  return try_to_start([&] {
    stop_fd_ = UniqueFd(needed_descriptor(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)));
    thread_ = std::thread(
        [this, take = std::move(take), tell = std::move(on_shortage)] { run(take, tell); });
  });
}

void Acceptor::stop() {
  if (thread_.joinable()) {
    eventfd_write(stop_fd_.get(), 1);
    thread_.join();
  }
  stop_fd_.reset();
  // Remove the file before closing the socket: afterwards a new server may already have replaced it
  // with its own.
  if (url_.is_local() && !listeners_.empty() &&
      inode_of(url_.socket_path.c_str()) == socket_inode_) {
    unlink(url_.socket_path.c_str());
  }
  listeners_.clear();
}

void Acceptor::run(const Take& take, const OnShortage& on_shortage) const {
  auto quiet_until = std::chrono::steady_clock::time_point::min();
  std::vector<pollfd> polled{{stop_fd_.get(), POLLIN, 0}};
  for (const UniqueFd& listener : listeners_) polled.push_back({listener.get(), POLLIN, 0});
  while (true) {
    poll(polled.data(), polled.size(), -1);
    if (polled.front().revents != 0) return;
    bool exhausted = false;
    for (std::size_t i = 1; i < polled.size(); ++i) {
      if (polled[i].revents != 0 && !accept_all(polled[i].fd, take)) exhausted = true;
    }
    if (exhausted && on_shortage && std::chrono::steady_clock::now() >= quiet_until) {
      quiet_until = std::chrono::steady_clock::now() + kShortageReportPause;
      on_shortage(shortage_text(url_));
    }
    // Connections that wait keep the listener readable, so without a pause this thread would spin
    // until a descriptor is free.
    if (exhausted && poll(polled.data(), 1, kExhaustedPauseMs) > 0) return;
  }
}

// Whether enough descriptors are free to accept one more connection. The lowest free number tells
// how many are in use, since the system always hands out the lowest.
bool Acceptor::has_room(int listener) const {
  if (reserved_descriptors_ == 0) return true;
  const int lowest = fcntl(listener, F_DUPFD_CLOEXEC, 0);
  if (lowest < 0) return false;
  close(lowest);
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY) return true;
  const auto wanted = static_cast<rlim_t>(reserved_descriptors_);
  const rlim_t share = std::max(wanted * limit.rlim_cur / kLimitForFullReserve, limit.rlim_cur / 8);
  const rlim_t left = std::min(wanted, share);
  return static_cast<rlim_t>(lowest) + left < limit.rlim_cur;
}

// Returns false if descriptors or memory have run out.
bool Acceptor::accept_all(int listener, const Take& take) const {
  while (has_room(listener)) {
    const int connection = accept4(listener, nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (connection >= 0) {
      take(listener, connection);
    } else if (errno != EINTR && errno != ECONNABORTED) {
      return errno != EMFILE && errno != ENFILE && errno != ENOBUFS && errno != ENOMEM;
    }
  }
  return false;
}

}  // namespace conclave
