#pragma once

#include "conclave/pipe/calls.h"
#include "conclave/pipe/holds.h"

namespace conclave::pipe_bridge {

// Handles `get`, `put` and `delete`. On an error, the caller must send the reply.
Result<void> access_key(Calls& calls, Holds& holds, const Call& call, Request& request);
// These handle `read`, `commit` and `await_change`. On an error, the caller must send the reply.
Result<void> read_keys(Calls& calls, const Holds& holds, const Call& call, Request& request);
Result<void> commit_keys(Calls& calls, Holds& holds, const Call& call, Request& request);
Result<void> await_key_change(Calls& calls, const Call& call, Request& request);

}  // namespace conclave::pipe_bridge
