#pragma once

#include "conclave/semaphore/permit_terms.h"
#include "conclave/session/session_core.h"

namespace conclave::semaphore {

// Sets `config.cache` to the session's cache for this semaphore, and assigns `config.nonce`. The
// session drops the cache a few seconds after the last call. While the cache has a table of
// holders, the session watches for releases, unless rereading the holders would be cheaper.
//
// The nonces of one cache count down from a random number. The session's holder keys therefore
// share a prefix, so that one watch covers them all. Also, queue keys that are made from the same
// revision sort in the order of the requests.
//
// Call it on the session's executor.
void join_session_cache(session::SessionCore& session, PermitConfig& config);

}  // namespace conclave::semaphore
