#pragma once

#include <functional>
#include <memory>
#include <string>

#include <grpcpp/security/auth_context.h>

#include "conclave/tls/files.h"
#include "conclave/tls/revocation_gate.h"

namespace conclave::transport {

// The certificate that the other end of a call has shown, in PEM form; "" if there is none.
std::string peer_certificate(const std::shared_ptr<const grpc::AuthContext>& connection);

// Calls `cut` when that certificate is revoked; see RevocationGate::admit(). Null if there is
// nothing to revoke.
std::unique_ptr<tls::RevocationGate::Pass> admit_peer(
    const std::shared_ptr<const grpc::AuthContext>& connection, const tls::Files& files,
    std::function<void()> cut);

}  // namespace conclave::transport
