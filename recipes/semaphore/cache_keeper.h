#pragma once

#include "conclave/semaphore/permit_terms.h"
#include "conclave/session/session_core.h"

namespace conclave::semaphore {

// Sets `config.cache` to the session's cache for this semaphore, and assigns `config.nonce`. Call
// it on the session's executor. The session drops the cache a few seconds after the last call.
//
// The nonce is part of a contender's keys, and each call assigns the previous nonce minus one. So
// the session's holder keys share a prefix, which one watch can cover. The nonces count down
// because newer waiters' keys must sort first, even if several waiters join at the same revision.
void join_session_cache(session::SessionCore& session, PermitConfig& config);

}  // namespace conclave::semaphore
