#pragma once

#include <map>
#include <string>
#include <utility>

#include "conclave/election/leader_cache.h"
#include "conclave/pipe/calls.h"
#include "conclave/pipe/holds.h"

namespace conclave::pipe_bridge {

// By the election's name, and whether the state is wanted. A cache stays until the process ends.
using LeaderCaches = std::map<std::pair<std::string, bool>, LeaderCache>;

// The operations `leader`, `leader_view` and `publish`. After an error the call has yet to be
// answered.
Result<void> read_leader(Calls& calls, Call& call, Request& request);
Result<void> view_leader(Calls& calls, LeaderCaches& caches, const Call& call, Request& request);
Result<void> publish_state(Calls& calls, const Holds& holds, const Call& call, Request& request);

}  // namespace conclave::pipe_bridge
