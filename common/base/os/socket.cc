#include "conclave/base/os/socket.h"

#include <cerrno>

#include <sys/socket.h>
#include <unistd.h>

namespace conclave {

Socket::~Socket() {
  close(fd_);
}

Socket::Received Socket::receive(std::span<char> into) {
  const ssize_t size = ::recv(fd_, into.data(), into.size(), 0);
  if (size <= 0) return {.is_end = size == 0 || errno != EAGAIN};
  const auto bytes = static_cast<std::size_t>(size);
  return {.bytes = bytes, .is_more = bytes == into.size()};
}

std::optional<std::size_t> Socket::send(std::string_view bytes) {
  const ssize_t size = ::send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
  if (size >= 0) return static_cast<std::size_t>(size);
  return errno == EAGAIN ? std::optional<std::size_t>(0) : std::nullopt;
}

void Socket::finish() {
  ::shutdown(fd_, SHUT_WR);
}

}  // namespace conclave
