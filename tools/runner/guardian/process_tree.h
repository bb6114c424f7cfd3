#pragma once

#include <optional>
#include <string>
#include <vector>

#include <sys/types.h>

namespace conclave {

// Makes every orphan among this process's descendants its child, so that none escapes by forking
// twice and starting a session of its own. Works on Linux only. False: the kernel refuses.
bool adopt_orphans();

// Continues that child if it has been stopped: a stopped guardian keeps no deadline.
void continue_if_stopped(pid_t child);

// All descendants of this process in which a thread still runs, according to one pass over /proc,
// but for those in `spared` and their descendants. The pass may miss a process that is forked
// meanwhile, so repeat it until none is left if all must be found. Finds none if /proc is missing,
// or is that of another namespace of process ids.
std::vector<pid_t> descendants(const std::vector<pid_t>& spared = {});

// Whether a signal has stopped that process.
bool is_stopped(pid_t process);

// As `ps` shows it. Empty if there is no such process.
std::string name_of_process(pid_t process);

// Whether a signal that this process has got from `sender` has gone to `process` too, provided that
// it has gone to this process's whole unit.
bool has_signalled_unit(pid_t sender, pid_t process);

// "4711 (sleep), 4712 (nginx)", without those that have ended. A long list is cut.
std::string names_of(const std::vector<pid_t>& processes);

// Leaves out the processes that GnuPG and OpenSSH keep in the background to serve their other
// programs. These have no work of their own that could be cut off.
std::vector<pid_t> without_agents(std::vector<pid_t> processes);

struct Signalled {
  bool reached = false;                 // some process got the signal
  std::optional<pid_t> out_of_reach{};  // one that runs as another user and may not be signalled
  // All processes that are left run as another user.
  bool is_in_vain() const { return out_of_reach && !reached; }
};
// Sends a signal to all descendants; after SIGTERM also SIGCONT, because a stopped process handles
// it only once continued.
Signalled signal_descendants(int signal, const std::vector<pid_t>& spared = {});

// Sends SIGKILL again and again until this process has no descendant left that it may signal, and
// blocks until then. Only for a process that adopts orphans.
void kill_all_descendants(const std::vector<pid_t>& spared);

}  // namespace conclave
