#pragma once

#include "conclave/pipe/calls.h"
#include "conclave/pipe/holds.h"

namespace conclave::pipe_bridge {

// The operations `get`, `put` and `delete`. After an error the call has yet to be answered.
Result<void> access_key(Calls& calls, const Holds& holds, const Call& call, Request& request);

}  // namespace conclave::pipe_bridge
