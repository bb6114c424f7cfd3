#pragma once

#include <memory>
#include <utility>

#include "conclave/base/result.h"
#include "conclave/tls/certificates.h"
#include "conclave/tls/revocation_gate.h"

struct ssl_ctx_st;
struct ssl_st;

namespace conclave::tls {

struct FreeSsl {
  void operator()(ssl_st* ssl) const;
};
using Ssl = std::unique_ptr<ssl_st, FreeSsl>;

// A server's TLS configuration: TLS 1.2 or later, carrying HTTP/2 or HTTP/1.1. Each new connection
// uses the current contents of the certificate files.
//
// Not thread-safe.
class ServerContext {
 public:
  // Errors: see read_pem(); Errc::io, too, if OpenSSL cannot use what the files hold.
  static Result<std::unique_ptr<ServerContext>> make(Files files);

  // The server's side of a new connection, before the handshake.
  Ssl accept(int fd);
  // To be called after the handshake; see ClientCertificates::note().
  std::shared_ptr<const void> note_client(const ssl_st& connection);
  // To be called after the handshake. The socket is shut down when the client's certificate is
  // revoked, so it has to stay open while the result lives. Null if there is nothing to revoke.
  std::unique_ptr<RevocationGate::Pass> admit_client(const ssl_st& connection) const;

 private:
  using Context = std::shared_ptr<ssl_ctx_st>;

  ServerContext(std::shared_ptr<Certificates> certificates, std::shared_ptr<const Pem> used,
                Context context)
      : certificates_(std::move(certificates)),
        used_(std::move(used)),
        context_(std::move(context)) {}

  static Result<Context> context_of(const Files& files, const Pem& pem);

  const std::shared_ptr<Certificates> certificates_;
  std::shared_ptr<const Pem> used_;  // the PEM data last tried, even if it failed to load
  Context context_;
};

}  // namespace conclave::tls
