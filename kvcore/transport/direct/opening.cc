#include "conclave/transport/direct/opening.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <string_view>
#include <utility>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

namespace conclave::transport {
namespace {

// Its first byte differs from those of HTTP/2 and TLS. An HTTP proxy refuses the preface at once.
constexpr std::string_view kDirectPreface = "CONCLAVE DIRECT 1\r\n\r\n";
constexpr std::string_view kDirectAccepted = "+";
constexpr std::size_t kOpeningReadBytes = 4096;

}  // namespace

Ticket Ticket::draw(bool has_tls) {
  return {tls::random_digits(kNameBytes / 2), has_tls ? tls::random_digits(kKeyBytes / 2) : ""};
}

Opening Opening::dial(const SocketAddress& address, Ticket ticket) {
  Opening opening(Stage::connecting);
  opening.ticket_ = std::move(ticket);
  UniqueFd fd(socket(address.family(), SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  const int on = 1;
  if (fd && setsockopt(fd.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) == 0 &&
      (::connect(fd.get(), address.get(), address.size) == 0 || errno == EINPROGRESS)) {
    opening.socket_.fd = std::move(fd);
  }
  return opening;
}

Opening Opening::answer(UniqueFd connection, FindTicket find_ticket) {
  Opening opening(Stage::silent);
  opening.socket_.fd = std::move(connection);
  opening.find_ticket_ = std::move(find_ticket);
  return opening;
}

short Opening::events() const {
  return stage_ == Stage::connecting ? POLLOUT : POLLIN;
}

Opening::State Opening::proceed() {
  if (!socket_.fd) return State::failed;
  switch (stage_) {
    case Stage::connecting:
      return send_preface();
    case Stage::awaiting_acceptance:
      return await_acceptance();
    case Stage::silent:
      return peek();
    case Stage::reading_preface:
      return read_preface();
    case Stage::shaking_hands:
      return shake_hands();
  }
  return State::failed;
}

Opening::State Opening::send_preface() {
  pollfd connected{fd(), POLLOUT, 0};
  if (poll(&connected, 1, 0) <= 0) return State::pending;
  stage_ = Stage::awaiting_acceptance;
  if (!ticket_.key.empty()) {
    socket_.tls =
        std::make_unique<tls::SharedKeySession>(tls::SharedKeySession::Role::client, ticket_.key);
    if (!socket_.tls->decrypt({}, received_)) return State::failed;
  }
  return write(std::string(kDirectPreface) + ticket_.name) ? State::pending : State::failed;
}

Opening::State Opening::await_acceptance() {
  if (!read(kOpeningReadBytes) || !write({})) return State::failed;
  if (received_.empty()) return State::pending;
  const bool is_proven = socket_.tls == nullptr || socket_.tls->is_established();
  return is_proven && received_ == kDirectAccepted ? State::opened : State::failed;
}

Opening::State Opening::peek() {
  char first = 0;
  const ssize_t size = recv(fd(), &first, 1, MSG_PEEK);
  if (size <= 0) return size < 0 && errno == EAGAIN ? State::pending : State::failed;
  if (first != kDirectPreface.front()) return State::foreign;
  stage_ = Stage::reading_preface;
  return read_preface();
}

Opening::State Opening::read_preface() {
  const std::size_t whole = kDirectPreface.size() + Ticket::kNameBytes;
  if (!read(whole - received_.size())) return State::failed;
  if (received_.size() < whole) return State::pending;
  if (!received_.starts_with(kDirectPreface)) return State::failed;
  std::optional<Ticket> ticket = find_ticket_(received_.substr(kDirectPreface.size()));
  if (!ticket) return State::failed;
  ticket_ = *std::move(ticket);
  if (ticket_.key.empty()) return State::opened;
  received_.clear();
  socket_.tls =
      std::make_unique<tls::SharedKeySession>(tls::SharedKeySession::Role::server, ticket_.key);
  stage_ = Stage::shaking_hands;
  return shake_hands();
}

Opening::State Opening::shake_hands() {
  if (!read(kOpeningReadBytes) || !write({}) || !received_.empty()) return State::failed;
  return socket_.tls->is_established() ? State::opened : State::pending;
}

bool Opening::accept() {
  if (socket_.tls == nullptr) return write(std::string(kDirectAccepted));
  return socket_.tls->encrypt(kDirectAccepted) && write({});
}

bool Opening::read(std::size_t bytes_max) {
  std::array<char, kOpeningReadBytes> buffer{};
  const ssize_t size = recv(fd(), buffer.data(), std::min(bytes_max, buffer.size()), 0);
  if (size <= 0) return size < 0 && errno == EAGAIN;
  const std::string_view bytes(buffer.data(), static_cast<std::size_t>(size));
  if (socket_.tls != nullptr) return socket_.tls->decrypt(bytes, received_);
  received_ += bytes;
  return true;
}

// Sends `bytes` unencrypted, then any TLS output. A new socket's buffer always has space for both.
bool Opening::write(std::string bytes) {
  if (socket_.tls != nullptr) socket_.tls->take_output(bytes);
  return bytes.empty() ||
         send(fd(), bytes.data(), bytes.size(), MSG_NOSIGNAL) == static_cast<ssize_t>(bytes.size());
}

}  // namespace conclave::transport
