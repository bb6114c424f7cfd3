#pragma once

#include <functional>
#include <string>

#include "conclave/tls/client_rules.h"

struct ssl_ctx_st;
struct ssl_st;

namespace conclave::tls {

// Makes a server's TLS context verify client certificates by `rules`. A TLS session can be resumed
// only until a certificate in its chain expires.
void check_clients(ssl_ctx_st& context, const ClientRules& rules);

// Like check_clients(), but for the next context that this thread creates, because gRPC gives no
// access to its contexts. If set, `on_refused` receives explain_failure()'s text when a client's
// certificate is refused. It is called on any thread, at most once in ten seconds.
void check_clients_of_next_context(const ClientRules& rules,
                                   std::function<void(const std::string& why)> on_refused);

// While this object exists, new TLS connections on this thread record the peer address of `socket`.
// Error messages need that address, and gRPC does not give OpenSSL the socket.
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

// Returns the socket's peer address for messages, such as "10.0.0.7:51234", or a placeholder text.
std::string peer_address_of(int socket);

}  // namespace conclave::tls
