#pragma once

#include <cstdint>

#include <sys/types.h>

#include "conclave/base/clock.h"

namespace conclave::pipe_bridge {

// Gives `program` a mark, which the processes that it starts from now on inherit, and returns it.
// Later marks are higher. Unlike a parent, a group or a variable, a resource limit outlasts the
// program's death, setsid() and a new environment. So we use RLIMIT_LOCKS, which Linux ignores.
std::uint64_t mark_subprocesses(pid_t program);

// If the parent `program` has died, sends SIGTERM to all that it has started since the mark
// `first`, and SIGKILL after a fifth of `ttl`. Blocks until they have ended, for `ttl` at most.
void end_subprocesses(pid_t program, std::uint64_t first, Duration ttl);

}  // namespace conclave::pipe_bridge
