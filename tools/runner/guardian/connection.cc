#include "conclave/runner/guardian/connection.h"

#include <algorithm>
#include <cerrno>
#include <string_view>
#include <utility>

#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "conclave/base/os/resources.h"

namespace conclave {

Result<pid_t> fork_connected(UniqueFd& connection, const char* name, std::span<char> command_line,
                             const std::function<void(UniqueFd)>& run) {
  // Large enough for the longest name and value that a process can be given in its environment.
  constexpr int kPacketMax = 512 * 1024;
  int pair[2];
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0) {
    return errno_error("cannot make a socket pair", errno);
  }
  connection = UniqueFd(pair[0]);
  UniqueFd childs_end(pair[1]);
  ::setsockopt(connection.get(), SOL_SOCKET, SO_SNDBUF, &kPacketMax, sizeof(kPacketMax));
  const pid_t child = ::fork();
  if (child < 0) return Error{Errc::io, std::string("cannot fork") + kProcessLimitAdvice};
  if (child > 0) return child;
  connection.reset();
  ::setpgid(0, 0);
  ::prctl(PR_SET_NAME, name);
  if (const std::string_view text = name; command_line.size() > text.size()) {
    std::ranges::fill(command_line, '\0');
    std::ranges::copy(text, command_line.begin());
  }
  run(std::move(childs_end));
  ::_exit(1);
}

int send_packet(const UniqueFd& connection, const std::string& bytes, bool may_block) {
  const int flags = MSG_NOSIGNAL | (may_block ? 0 : MSG_DONTWAIT);
  while (::send(connection.get(), bytes.data(), bytes.size(), flags) < 0) {
    if (errno != EINTR) return errno;
  }
  return 0;
}

std::optional<std::string> receive_packet(const UniqueFd& connection) {
  for (;;) {
    // Peek at the length first: a packet has no size limit, and a short read would truncate it.
    std::string bytes;
    ssize_t size = ::recv(connection.get(), nullptr, 0, MSG_PEEK | MSG_TRUNC | MSG_DONTWAIT);
    if (size > 0) {
      bytes.resize(static_cast<std::size_t>(size));
      size = ::recv(connection.get(), bytes.data(), bytes.size(), MSG_DONTWAIT);
    }
    if (size >= 0) return bytes;
    if (errno == EAGAIN) return std::nullopt;
    // If the peer closes its socket before it has read everything, the kernel reports ECONNRESET
    // once, and then still delivers the packets that the peer has sent.
    if (errno != EINTR && errno != ECONNRESET) return std::string();
  }
}

}  // namespace conclave
