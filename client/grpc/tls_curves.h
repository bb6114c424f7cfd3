#pragma once

namespace conclave::client {

// Lets gRPC's connections in this process use keys on the curves P-384 and P-521 with TLS 1.2.
// Before its release 1.60, gRPC offers only P-256 and has no setting for it. Does nothing with a
// later gRPC, or with OpenSSL 3.2 or later. Any thread may call it, any number of times.
void allow_larger_curves();

}  // namespace conclave::client
