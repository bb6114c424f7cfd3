#pragma once

#include "conclave/semaphore/permit_terms.h"
#include "conclave/session/session_core.h"

namespace conclave::semaphore {

// Sets `config.cache` to the session's cache for this semaphore, and assigns `config.nonce`. Call
// it on the session's executor. The session drops the cache a few seconds after the last call.
//
// Each call assigns the previous nonce minus one. Key names end with the nonce, so the session's
// holder keys share a prefix, and one watch can cover them all. Counting down also keeps the
// session's waiters in the order of their calls, because queue keys sort from newest to oldest.
void join_session_cache(session::SessionCore& session, PermitConfig& config);

}  // namespace conclave::semaphore
