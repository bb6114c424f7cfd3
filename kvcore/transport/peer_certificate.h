#pragma once

#include <functional>
#include <memory>
#include <string>

#include <grpcpp/security/auth_context.h>

#include "conclave/tls/files.h"
#include "conclave/tls/revocation_gate.h"

namespace conclave::transport {

// Returns the certificate that a gRPC call's peer presented, in PEM form, or "" if there is none.
std::string peer_certificate(const std::shared_ptr<const grpc::AuthContext>& connection);

// Arranges for `cut` to be called when the peer's certificate is revoked; see
// RevocationGate::admit(). Returns null if there is no certificate that could be revoked.
std::unique_ptr<tls::RevocationGate::Pass> admit_peer(
    const std::shared_ptr<const grpc::AuthContext>& connection, const tls::Files& files,
    std::function<void()> cut);

}  // namespace conclave::transport
