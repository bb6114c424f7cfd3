#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "conclave/base/os/resolver.h"
#include "conclave/base/os/unique_fd.h"
#include "conclave/tls/shared_key_session.h"

namespace conclave::transport {

// A secret that lets the dialling member open a direct connection for a link. It is sent in the
// link's greeting, so only a member that has passed all of the link's checks can have it.
struct Ticket {
  static constexpr std::size_t kNameBytes = 32;
  static constexpr std::size_t kKeyBytes = 64;

  std::string name{};  // empty if there is no ticket
  std::string key{};   // the pre-shared TLS key; empty if the link has no TLS

  static Ticket draw(bool has_tls);
  bool is_usable(bool has_tls) const {
    return name.size() == kNameBytes && key.size() == (has_tls ? kKeyBytes : 0);
  }
};

// A connected, non-blocking socket.
struct DirectSocket {
  UniqueFd fd{};
  std::unique_ptr<tls::SharedKeySession> tls{};  // null if the connection has no TLS
};

// Performs the handshake of a direct connection. The caller sends a preface with the ticket's name.
// A TLS handshake follows if the ticket has a key. Then the called member sends one byte to accept.
// This class never blocks, and is not thread-safe.
class Opening {
 public:
  enum class State {
    pending,
    foreign,  // the caller speaks another protocol; nothing was read
    failed,
    opened,  // the handshake succeeded; the called member must still call accept()
  };
  using FindTicket = std::function<std::optional<Ticket>(const std::string& name)>;

  static Opening dial(const SocketAddress& address, Ticket ticket);
  static Opening answer(UniqueFd connection, FindTicket find_ticket);

  // Advances the handshake. Call this at the start, and whenever poll(2) reports events() for fd().
  State proceed();
  int fd() const { return socket_.fd.get(); }
  short events() const;
  // Returns true if this is an incoming connection that has not sent any bytes yet.
  bool is_silent() const { return stage_ == Stage::silent; }

  const Ticket& ticket() const { return ticket_; }
  bool accept();
  DirectSocket take_socket() { return std::move(socket_); }

 private:
  enum class Stage { connecting, awaiting_acceptance, silent, reading_preface, shaking_hands };

  explicit Opening(Stage stage) : stage_(stage) {}

  State send_preface();
  State await_acceptance();
  State peek();
  State read_preface();
  State shake_hands();
  bool read(std::size_t bytes_max);
  bool write(std::string bytes);

  Stage stage_;
  DirectSocket socket_;
  Ticket ticket_;
  FindTicket find_ticket_;
  std::string received_;  // the bytes received so far, after decryption
};

}  // namespace conclave::transport
