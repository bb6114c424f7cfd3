#include "conclave/transport/peer_certificate.h"

#include <optional>
#include <utility>

#include <grpc/grpc_security_constants.h>

namespace conclave::transport {

std::string peer_certificate(const std::shared_ptr<const grpc::AuthContext>& connection) {
  if (connection == nullptr) return "";
  const auto shown = connection->FindPropertyValues(GRPC_X509_PEM_CERT_PROPERTY_NAME);
  return shown.empty() ? "" : std::string(shown[0].data(), shown[0].size());
}

std::unique_ptr<tls::RevocationGate::Pass> admit_peer(
    const std::shared_ptr<const grpc::AuthContext>& connection, const tls::Files& files,
    std::function<void()> cut) {
  if (files.revocations == nullptr) return nullptr;
  std::optional<tls::CertificateFacts> facts = tls::facts_in(peer_certificate(connection));
  return facts ? files.revocations->admit(*std::move(facts), std::move(cut)) : nullptr;
}

}  // namespace conclave::transport
