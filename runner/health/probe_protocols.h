#pragma once

#include "conclave/runner/health/probe.h"
#include "conclave/runner/health/probe_connection.h"

namespace conclave {

// One question and its whole answer. Errors: io, with the reason why the target is not healthy.
Result<void> ask_by_http(ProbeConnection& connection, const ProbeTarget& target);
Result<void> ask_by_grpc(ProbeConnection& connection, const ProbeTarget& target);

}  // namespace conclave
