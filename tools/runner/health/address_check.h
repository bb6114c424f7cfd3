#pragma once

#include <string>

#include "conclave/runner/health/check_options.h"

namespace conclave::runner {

// Returns the default health check of an instance. It passes if `address`, which must be valid,
// accepts a TCP connection, or if its port is bound for UDP on this machine. A machine behind NAT
// may not reach its own address. So if the first three attempts time out, the check prints a
// warning, and treats timeouts as passes until a connection succeeds.
Result<CheckRun> prepare_address_check(const std::string& address, Duration timeout);

}  // namespace conclave::runner
