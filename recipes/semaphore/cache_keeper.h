#pragma once

#include "conclave/semaphore/permit_terms.h"
#include "conclave/session/session_core.h"

namespace conclave::semaphore {

// Gives a new contender the cache that its session has for the semaphore, and a nonce. The session
// drops the cache some seconds after its last new contender. While the cache has a table of
// holders, the session follows their releases, as long as that is cheaper than reading them again.
//
// The nonces that are drawn for one cache count down from a random number. So the contenders'
// holder keys have a common prefix, which one watch covers, and tickets of the same revision sort
// in the order of the requests.
//
// Call it on the session's executor.
void join_session_cache(session::SessionCore& session, PermitConfig& config);

}  // namespace conclave::semaphore
