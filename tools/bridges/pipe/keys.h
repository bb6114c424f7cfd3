#pragma once

#include <functional>

#include "conclave/pipe/calls.h"
#include "conclave/pipe/holds.h"

namespace conclave::pipe_bridge {

// Creates a transaction guarded by the hold in the request's field `while`. Empty without one.
using While = std::function<Result<GuardedTxn>()>;

// Handles `get`, `put` and `delete`. On an error, the caller must send the reply.
Result<void> access_key(Calls& calls, Holds& holds, const While& hold, const Call& call,
                        Request& request);
// These handle `read`, `commit` and `await_change`. On an error, the caller must send the reply.
Result<void> read_keys(Calls& calls, const While& hold, const Call& call, Request& request);
Result<void> commit_keys(Calls& calls, Holds& holds, const While& hold, const Call& call,
                         Request& request);
Result<void> await_key_change(Calls& calls, const Call& call, Request& request);

}  // namespace conclave::pipe_bridge
