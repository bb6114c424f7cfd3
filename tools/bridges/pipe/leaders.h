#pragma once

#include "conclave/pipe/calls.h"

namespace conclave::pipe_bridge {

// The operation `leader`. After an error the call has yet to be answered.
Result<void> read_leader(Calls& calls, Call& call, Request& request);

}  // namespace conclave::pipe_bridge
