#include "conclave/runner/hooks/demotion_socket.h"

#include <algorithm>
#include <cerrno>
#include <cstddef>

#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "conclave/base/digest.h"

namespace conclave::runner {
namespace {

// Calls bind() or connect(). The name is abstract, so it ends with its process and needs no
// directory. Its hash is FNV-1a, which stays the same from one release to the next.
template <class Call>
UniqueFd local_socket(const std::string& purpose, const std::string& identity, Call call) {
  const std::string name = "conclave-" + purpose + "-" + std::to_string(fnv1a(identity));
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  std::ranges::copy(name, address.sun_path + 1);
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + name.size());
  UniqueFd socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (call(socket.get(), reinterpret_cast<const sockaddr*>(&address), size) != 0) socket.reset();
  return socket;
}

template <class Call>
UniqueFd demotion_socket(const std::string& identity, Call call) {
  return local_socket("demotion-" + std::to_string(::geteuid()), identity, call);
}

// Containers that share a network may repeat a process id, so each process takes a free slot.
constexpr int kRunningMarkSlots = 8;

UniqueFd take_mark_slot(const std::string& candidate, std::int64_t pid, int slot) {
  const std::string purpose = "candidate-" + std::to_string(pid) + "-" + std::to_string(slot);
  return local_socket(purpose, candidate, ::bind);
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

// The user and the endpoints are no part of the name: it is safe to mistake another candidate for
// this one, but not to overlook a process that leads.
RunningMark::RunningMark(const std::string& election, const std::string& value)
    : candidate_(election + '\n' + value) {
  for (; slot_ < kRunningMarkSlots; ++slot_) {
    socket_ = take_mark_slot(candidate_, ::getpid(), slot_);
    if (socket_.valid()) break;
  }
}

bool RunningMark::is_absent(std::int64_t pid) const {
  for (int slot = 0; slot < kRunningMarkSlots; ++slot) {
    const bool is_own = pid == ::getpid() && slot == slot_;
    if (!is_own && !take_mark_slot(candidate_, pid, slot).valid()) return false;
  }
  return true;
}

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
