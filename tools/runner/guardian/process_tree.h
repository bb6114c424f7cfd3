#pragma once

#include <optional>
#include <string>
#include <vector>

#include <sys/types.h>

namespace conclave {

// The name under which `ps` shows a guardian.
inline constexpr const char* kGuardianName = "lock-guardian";
// The same for its helper in COMMAND's process group.
inline constexpr const char* kListenerName = "lock-terminal";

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

// All processes in which a thread still runs, with the same limits.
std::vector<pid_t> running_processes();

// Whether a signal has stopped that process.
bool is_stopped(pid_t process);

// Whether a process group is orphaned: no member has its parent in another group of the session, so
// no shell can bring the group to the foreground. False if /proc does not show enough to tell.
bool is_orphaned(pid_t group);

// The nearest guardian among the ancestors of that process; 0: none.
pid_t guardian_above(pid_t process);

// Whether the script or `make` that has called that `conclave`, or a `conclave` further out, runs
// other programs at the same time.
bool has_parallel_programs(pid_t supervisor);

// The open file descriptors of a process. Empty if /proc does not show them.
std::vector<int> descriptors_of(pid_t process);
// A path, or a name such as "pipe:[4711]". Empty if /proc does not show it.
std::string file_of(pid_t process, int descriptor);

// Whether a process other than a guardian has the pipe of that descriptor open for reading.
// nullopt: /proc shows no reader but this process, so the kernel can tell. It cannot while another
// guardian reads; the result is then also true if /proc hides a later part of the pipeline `job`.
std::optional<bool> has_reader(int pipe, pid_t job);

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
