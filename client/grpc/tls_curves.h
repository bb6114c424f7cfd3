#pragma once

#include <string>

// Before its release 1.60, gRPC offers only the curve P-256, and has no setting for it. With TLS
// 1.2, a key on P-384 or P-521 is then of no use. This file adds those curves to the client's own
// connections, and leaves the application's alone. With a later gRPC it does nothing.
namespace conclave::client {

// Call it before connecting with TLS. `server_name` is the name that the certificate must have. Any
// thread may call it, any number of times.
void allow_larger_curves(const std::string& server_name);

// While this object lives, the TLS contexts that gRPC makes on its thread are the client's. That
// covers endpoints that are addresses. If gRPC has to resolve a name, it makes the context later
// and on any thread, so such a connection is recognized by its server's name.
class OwnConnectionScope {
 public:
  OwnConnectionScope();
  ~OwnConnectionScope();
  OwnConnectionScope(const OwnConnectionScope&) = delete;
  OwnConnectionScope& operator=(const OwnConnectionScope&) = delete;
};

}  // namespace conclave::client
