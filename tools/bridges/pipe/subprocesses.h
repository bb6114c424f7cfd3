#pragma once

#include <cstdint>

#include <sys/types.h>

#include "conclave/base/clock.h"

namespace conclave::pipe_bridge {

// Marks `program` with a number that its future subprocesses inherit, and returns the number. Each
// call uses a higher number. The mark is stored in RLIMIT_LOCKS, which Linux does not enforce,
// because a resource limit survives the program's death, setsid() and a cleared environment.
std::uint64_t mark_subprocesses(pid_t program);

// If the parent `program` has died, sends SIGTERM to every process that it started since the mark
// `first`, and SIGKILL after a fifth of `ttl`. Waits up to `ttl` for those processes to exit.
void end_subprocesses(pid_t program, std::uint64_t first, Duration ttl);

}  // namespace conclave::pipe_bridge
