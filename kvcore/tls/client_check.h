#pragma once

#include <functional>
#include <string>

#include "conclave/tls/client_rules.h"

struct ssl_ctx_st;
struct ssl_st;

namespace conclave::tls {

// Makes the handshakes of a server's context decide about clients' certificates by `rules`. A
// session can be resumed only until the first certificate that it rests on expires.
void check_clients(ssl_ctx_st& context, const ClientRules& rules);

// The same for the next context that this thread makes, for gRPC, which gives no access to its
// contexts. `on_refused` may be empty. It gets what explain_failure() says of a caller that is
// refused for its certificate, on any thread, once in ten seconds at most.
void check_clients_of_next_context(const ClientRules& rules,
                                   std::function<void(const std::string& why)> on_refused);

// While this object lives, the TLS connections that its thread makes remember the address of the
// socket's other end. gRPC gives OpenSSL no socket that could be asked later.
class CallerScope {
 public:
  explicit CallerScope(int socket);
  ~CallerScope();
  CallerScope(const CallerScope&) = delete;
  CallerScope& operator=(const CallerScope&) = delete;
};

// Says who has called and why the handshake has failed: `10.0.0.7:4711 showed a certificate for
// "bob", which --client-cert-allowed-cn does not allow`. Returns "" if the caller has only closed
// the connection. Call it on the thread of the handshake, before OpenSSL's errors are cleared.
std::string explain_failure(const ssl_st& connection);

// For messages: "10.0.0.7:51234", or words if the socket has no such peer.
std::string peer_address_of(int socket);

}  // namespace conclave::tls
