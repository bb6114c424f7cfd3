#pragma once

#include "conclave/semaphore/permit_terms.h"
#include "conclave/session/session_core.h"

namespace conclave::semaphore {

// Sets `config.cache` to the session's cache for this semaphore, and assigns `config.nonce`. Call
// it on the session's executor. The session drops the cache a few seconds after the last call.
//
// Each call assigns the previous nonce minus one. The session's nonces thus share their first
// digits, so one prefix watch can cover its holder keys. Queue keys sort from newest to oldest, so
// counting down also keeps waiters that join at the same revision in the order of their calls.
void join_session_cache(session::SessionCore& session, PermitConfig& config);

}  // namespace conclave::semaphore
