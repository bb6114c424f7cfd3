#pragma once

#include "conclave/pipe/calls.h"
#include "conclave/pipe/holds.h"

namespace conclave::pipe_bridge {

// The operations `get`, `put` and `delete`. After an error the call has yet to be answered.
Result<void> access_key(Calls& calls, Holds& holds, const Call& call, Request& request);
// The operations `read`, `commit` and `await_change`, in the same way.
Result<void> read_keys(Calls& calls, const Holds& holds, const Call& call, Request& request);
Result<void> commit_keys(Calls& calls, Holds& holds, const Call& call, Request& request);
Result<void> await_key_change(Calls& calls, const Call& call, Request& request);

}  // namespace conclave::pipe_bridge
