#pragma once

#include "conclave/base/os/socket.h"
#include "conclave/tls/server_context.h"

namespace conclave::tls {

// A socket with TLS on it, after the handshake.
class TlsSocket final : public Socket {
 public:
  // Takes ownership of the descriptor, to which `ssl` must be attached. It keeps `client` alive.
  TlsSocket(int fd, Ssl ssl, std::shared_ptr<const void> client = {},
            std::unique_ptr<RevocationGate::Pass> pass = nullptr)
      : Socket(fd), ssl_(std::move(ssl)), client_(std::move(client)), pass_(std::move(pass)) {}

  Received receive(std::span<char> into) override;
  std::optional<std::size_t> send(std::string_view bytes) override;
  std::string certificate_name() const override;
  void finish() override;

 private:
  const Ssl ssl_;
  const std::shared_ptr<const void> client_;
  const std::unique_ptr<RevocationGate::Pass> pass_;  // may be null
};

}  // namespace conclave::tls
