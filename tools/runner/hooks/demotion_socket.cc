#include "conclave/runner/hooks/demotion_socket.h"

#include <cerrno>

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "conclave/failover/host/running_mark.h"

namespace conclave::runner {
namespace {

template <class Call>
UniqueFd demotion_socket(const std::string& identity, Call call) {
  return election::local_socket("demotion-" + std::to_string(::geteuid()), identity, call);
}

UniqueFd if_of_this_user(UniqueFd socket) {
  ucred peer{};
  socklen_t size = sizeof(peer);
  if (::getsockopt(socket.get(), SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0 ||
      peer.uid != ::geteuid()) {
    socket.reset();
  }
  return socket;
}

}  // namespace

UniqueFd listen_for_next_process(const std::string& identity) {
  UniqueFd listener = demotion_socket(identity, ::bind);
  if (::listen(listener.get(), 4) != 0) listener.reset();
  return listener;
}

UniqueFd accept_next_process(const UniqueFd& listener) {
  return if_of_this_user(UniqueFd(::accept4(listener.get(), nullptr, nullptr, SOCK_CLOEXEC)));
}

bool take_over_demotion(const std::string& identity, int cancel_fd) {
  const UniqueFd guardian = if_of_this_user(demotion_socket(identity, ::connect));
  if (!guardian.valid()) return false;
  pollfd sources[2] = {{guardian.get(), POLLIN, 0}, {cancel_fd, POLLIN, 0}};
  while (::poll(sources, 2, -1) < 0 && errno == EINTR) continue;
  return sources[0].revents != 0;
}

}  // namespace conclave::runner
