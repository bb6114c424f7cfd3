#pragma once

#include <functional>
#include <string>

#include "conclave/tls/client_rules.h"

struct ssl_ctx_st;

namespace conclave::tls {

// Makes the handshakes of a server's context decide about clients' certificates by `rules`. A
// session can be resumed only until the first certificate that it rests on expires.
void check_clients(ssl_ctx_st& context, const ClientRules& rules);

// The same for the next context that this thread makes, for gRPC, which gives no access to its
// contexts. `on_refused` may be empty; it is called on any thread, once in ten seconds at most.
void check_clients_of_next_context(const ClientRules& rules,
                                   std::function<void(const std::string& why)> on_refused);

}  // namespace conclave::tls
