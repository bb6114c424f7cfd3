#pragma once

#include <optional>
#include <string>
#include <vector>

#include <sys/types.h>

namespace conclave {

// The name under which `ps` shows a guardian.
inline constexpr const char* kGuardianName = "lock-guardian";
// The name under which `ps` shows the guardian's helper in COMMAND's process group.
inline constexpr const char* kListenerName = "lock-terminal";

// Makes this process the parent of all its orphaned descendants, so that none escapes by forking
// twice and starting a new session. Works on Linux only. Returns false if the kernel refuses.
bool adopt_orphans();

// Continues `child` if it has been stopped, because a stopped guardian enforces no deadline.
void continue_if_stopped(pid_t child);

// Returns the live descendants of this process from one pass over /proc, except for `spared` and
// their descendants. The pass may miss a process that is forked meanwhile, so to find them all,
// repeat it until none is left. The result is empty if /proc is missing, or belongs to another pid
// namespace.
std::vector<pid_t> descendants(const std::vector<pid_t>& spared = {});

// Returns all processes that have a live thread. The caveats of descendants() apply.
std::vector<pid_t> running_processes();

bool is_stopped(pid_t process);

// Whether a process group is orphaned: no member has its parent in another group of the session, so
// no shell can bring the group to the foreground. False if /proc does not show enough to tell.
bool is_orphaned(pid_t group);

// Returns the nearest guardian among the ancestors of `process`, or 0 if there is none.
pid_t guardian_above(pid_t process);

// Whether the script or `make` that has called `supervisor`, or an outer `conclave`, runs other
// programs at the same time.
bool has_parallel_programs(pid_t supervisor);

// The open file descriptors of a process. Empty if /proc does not show them.
std::vector<int> descriptors_of(pid_t process);
// Returns a descriptor's path, or a name such as "pipe:[4711]". Empty if /proc does not show it.
std::string file_of(pid_t process, int descriptor);

// Whether a process other than a guardian has `pipe` open for reading. Returns nullopt if /proc
// shows no other reader, so that the caller can ask the kernel. If another guardian reads the pipe,
// the kernel cannot tell. The result is then true if /proc hides a process of the pipeline `job`.
std::optional<bool> has_reader(int pipe, pid_t job);

// Returns the name that `ps` shows, or "" if there is no such process.
std::string name_of_process(pid_t process);

// Whether a signal from `sender` has also reached `process`: `sender` is systemd, which is assumed
// to have signalled our whole unit, and `process` is in that unit.
bool has_signalled_unit(pid_t sender, pid_t process);

// Returns "4711 (sleep), 4712 (nginx)". Exited processes are omitted, and a long list is cut.
std::string names_of(const std::vector<pid_t>& processes);

// Leaves out the processes that GnuPG and OpenSSH keep in the background to serve their other
// programs. These have no work of their own that could be cut off.
std::vector<pid_t> without_agents(std::vector<pid_t> processes);

struct Signalled {
  bool reached = false;                 // some process got the signal
  std::optional<pid_t> out_of_reach{};  // a process of another user, which may not be signalled
  // All processes that are left run as another user.
  bool is_in_vain() const { return out_of_reach && !reached; }
};
// Sends `signal` to all descendants. SIGTERM is followed by SIGCONT, because a stopped process
// handles SIGTERM only after it is continued.
Signalled signal_descendants(int signal, const std::vector<pid_t>& spared = {});

// Sends SIGKILL again and again until this process has no descendant left that it may signal, and
// blocks until then. Only for a process that adopts orphans.
void kill_all_descendants(const std::vector<pid_t>& spared);

}  // namespace conclave
