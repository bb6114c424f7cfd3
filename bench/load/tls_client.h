#pragma once

#include <memory>

#include "conclave/base/os/socket.h"

namespace conclave::bench {

// Begins TLS, with HTTP/2 on it, on a connected socket, and takes the descriptor. It accepts any
// certificate. Blocks for the handshake. Null: the server refuses.
std::unique_ptr<Socket> begin_tls(int fd);

}  // namespace conclave::bench
