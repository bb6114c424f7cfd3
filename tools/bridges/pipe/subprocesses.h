#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include <sys/types.h>

#include "conclave/base/clock.h"

namespace conclave::pipe_bridge {

// Returns true if the parent is known to be stopped by a signal, a debugger or a cgroup freezer.
bool is_parent_stopped();

// Marks `program` with a number that its future subprocesses inherit, and returns the number. Each
// call uses a higher number. The mark is stored in RLIMIT_LOCKS, which Linux does not enforce,
// because a resource limit survives the program's death, setsid() and a cleared environment. If
// that limit has a finite maximum, RLIMIT_RTTIME serves instead. Returns 0 if the kernel refuses.
std::uint64_t mark_subprocesses(pid_t program);

// If the parent `program` has died, sends SIGTERM to every process that it started since the mark
// `first`, and SIGKILL after a fifth of `ttl`. Waits up to `ttl` for those processes to exit.
void end_subprocesses(pid_t program, std::uint64_t first, Duration ttl);

// A thread of the parent that works under a hold.
struct GuardedThread {
  std::int64_t id = 0;
  std::vector<std::int64_t> spare{};   // the thread's children from outside the hold
  std::vector<std::int64_t> forked{};  // processes that a fork server started for the thread
};

// The running processes that `thread` has started under its hold, with their descendants. Leaves
// out the helpers that all threads share, and the processes that this user may not signal.
std::vector<pid_t> subprocesses_of(const GuardedThread& thread);

// Ends some processes and their descendants, without blocking.
struct Termination {
  // Call this often, until it returns true because all have exited. The first call sends SIGTERM,
  // and each call from `kill_at` on sends SIGKILL.
  bool advance(Instant now);

  std::vector<pid_t> left;
  Instant kill_at{};
  std::function<void()> then = [] {};  // for the owner to call afterwards
  bool has_signalled = false;
};

}  // namespace conclave::pipe_bridge
