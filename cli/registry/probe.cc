#include "conclave/cli/registry/probe.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <memory>

#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>

#include "conclave/base/os/resolver.h"
#include "conclave/base/os/unique_fd.h"
#include "conclave/registry/instance.h"

namespace conclave::cli {
namespace {

constexpr std::size_t kStatusLineMax = 1024;

Error system_failure() {
  return {Errc::io, std::strerror(errno)};
}

// Returns false if `fd` is not ready before `deadline`.
bool wait_for(int fd, short events, Instant deadline) {
  pollfd source{fd, events, 0};
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - BootClock::now());
  return left.count() > 0 && ::poll(&source, 1, static_cast<int>(left.count())) > 0;
}

Result<UniqueFd> connect_to(const SocketAddress& address, Instant deadline) {
  UniqueFd fd(::socket(address.family(), SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (fd.get() < 0) return system_failure();
  if (::connect(fd.get(), address.get(), address.size) != 0) {
    if (errno != EINPROGRESS) return system_failure();
    if (!wait_for(fd.get(), POLLOUT, deadline)) return Error{Errc::io, "no connection in time"};
    int error = 0;
    socklen_t size = sizeof(error);
    if (::getsockopt(fd.get(), SOL_SOCKET, SO_ERROR, &error, &size) != 0) return system_failure();
    if (error != 0) return Error{Errc::io, std::strerror(error)};
  }
  return fd;
}

Result<UniqueFd> connect_to(const ProbeTarget& target, Instant deadline) {
  const auto all = resolve_host(target.host, static_cast<std::uint16_t>(std::stoi(target.port)));
  if (!all) return Error{Errc::io, all.error().message};
  Result<UniqueFd> last = Error{Errc::io, "the name has no address"};
  for (const SocketAddress& one : *all) {
    last = connect_to(one, deadline);
    if (last) break;
  }
  return last;
}

// Reads the first line of the answer.
Result<std::string> status_line(int fd, Instant deadline) {
  std::string text;
  while (text.find('\n') == std::string::npos) {
    if (text.size() >= kStatusLineMax) return Error{Errc::io, "the answer is no HTTP"};
    if (!wait_for(fd, POLLIN, deadline)) return Error{Errc::io, "no answer in time"};
    char bytes[256];
    const ssize_t size = ::recv(fd, bytes, sizeof(bytes), 0);
    if (size == 0) return Error{Errc::io, "the connection was closed without an answer"};
    if (size < 0 && errno != EAGAIN && errno != EINTR) return system_failure();
    if (size > 0) text.append(bytes, static_cast<std::size_t>(size));
  }
  return text.substr(0, text.find_first_of("\r\n"));
}

}  // namespace

Result<ProbeTarget> ProbeTarget::parse(std::string_view url) {
  const bool http = url.starts_with("http://");
  const std::string_view rest = url.substr(http ? 7 : 6);
  const std::size_t slash = std::min(rest.find('/'), rest.size());
  std::string address(rest.substr(0, slash));
  if (http && address.find(':', address.rfind(']') + 1) == std::string::npos) address += ":80";
  const Result<HostPort> at = parse_host_port(address);
  if (!at) return at.error();
  ProbeTarget target{at->host, std::to_string(at->port), std::string(rest.substr(slash))};
  if (http && target.path.empty()) target.path = "/";
  if (!http && !target.path.empty()) {
    return Error{Errc::invalid_argument, "tcp:// takes a host and a port, and no path"};
  }
  return target;
}

Result<void> probe(const ProbeTarget& target, Duration timeout) {
  const Instant deadline = BootClock::now() + timeout;
  const Result<UniqueFd> fd = connect_to(target, deadline);
  if (!fd) return fd.error();
  if (target.path.empty()) return {};
  const std::string request = "GET " + target.path + " HTTP/1.1\r\nHost: " + target.host + ":" +
                              target.port + "\r\nUser-Agent: conclave\r\nConnection: close\r\n\r\n";
  // The request is so short that it fits into the buffer of a new connection.
  if (::send(fd->get(), request.data(), request.size(), MSG_NOSIGNAL) !=
      static_cast<ssize_t>(request.size())) {
    return system_failure();
  }
  const Result<std::string> line = status_line(fd->get(), deadline);
  if (!line) return line.error();
  const std::size_t blank = line->find(' ');
  const char kind =
      blank == std::string::npos || blank + 1 >= line->size() ? 0 : (*line)[blank + 1];
  if (line->starts_with("HTTP/") && (kind == '2' || kind == '3')) return {};
  return Error{Errc::io, "it answers " + *line};
}

}  // namespace conclave::cli
