#pragma once

#include "conclave/base/timeout.h"
#include "conclave/lock/token_machine.h"
#include "conclave/session/handler.h"
#include "conclave/store/store.h"

namespace conclave::locks {

// Runs a TokenMachine, and calls `done` once with its outcome. Only from the executor's tasks.
void start_token_call(Store& store, TokenRequest request, Handler<Instant> done);

// The same from any other thread. Blocks, `timeout` at most; sets the request's deadline.
Result<Instant> token_call(Store& store, TokenRequest request, Timeout timeout);

}  // namespace conclave::locks
