#pragma once

#include <optional>
#include <string>
#include <vector>

#include <sys/types.h>

namespace conclave {

// Makes every orphan among this process's descendants its child, so that none escapes by forking
// twice and starting a session of its own. Works on Linux only. False: the kernel refuses.
bool adopt_orphans();

// All descendants of this process that are not zombies, according to one pass over /proc. The pass
// may miss a process that is forked meanwhile, so repeat it until none is left if all must be
// found.
std::vector<pid_t> descendants();

// "4711 (sleep), 4712 (nginx)", without those that have ended. A long list is cut.
std::string names_of(const std::vector<pid_t>& processes);

struct Signalled {
  bool reached = false;                 // some process got the signal
  std::optional<pid_t> out_of_reach{};  // one that runs as another user and may not be signalled
  // All processes that are left run as another user.
  bool is_in_vain() const { return out_of_reach && !reached; }
};
// Sends a signal to all descendants; after SIGTERM also SIGCONT, because a stopped process handles
// it only once continued.
Signalled signal_descendants(int signal);

// Sends SIGKILL again and again until this process has no child left that it may signal, and blocks
// until then. Only for a process that adopts orphans and may lose all its children.
void kill_all_descendants();

}  // namespace conclave
