#include "conclave/pipe/subprocesses.h"

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstddef>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "conclave/base/os/file.h"
#include "conclave/base/text/format.h"
#include "conclave/runner/guardian/process_tree.h"

namespace conclave::pipe_bridge {
namespace {

// A mark tags subprocesses. Its high bits identify the program, and these low bits hold the uptime
// in milliseconds.
constexpr unsigned kTimeBits = 40;

// Mixes in the PID namespace, because programs in different containers can have the same pid.
rlim_t tag_of(pid_t program) {
  struct stat space {};
  ::stat("/proc/self/ns/pid", &space);
  return (static_cast<rlim_t>(program) + space.st_ino * 2'654'435'761) % (1U << 23U);
}

// Returns the resource limit that stores the mark. RLIMIT_LOCKS can hold a mark only if it has no
// maximum. In RLIMIT_RTTIME, a mark amounts to years of CPU time, so it restricts nothing.
auto marked_limit() {
  rlimit locks{};
  ::getrlimit(RLIMIT_LOCKS, &locks);
  return locks.rlim_max == RLIM_INFINITY ? RLIMIT_LOCKS : RLIMIT_RTTIME;
}

// Detects an exit early: the kernel may need seconds to close files before it reparents children.
bool is_exiting(pid_t process) {
  constexpr unsigned kExitingFlag = 4;  // PF_EXITING, in the seventh field after the name
  const std::string stat = read_file(formatted("/proc/{}/stat", process)).value_or("");
  std::istringstream fields(stat.substr(stat.rfind(')') + 1));
  std::string skipped;
  for (int i = 0; i < 6; ++i) fields >> skipped;
  unsigned flags = 0;
  return fields >> flags && (flags & kExitingFlag) != 0;
}

std::vector<pid_t> children_of_thread(const std::string& folder) {
  std::vector<pid_t> children;
  std::ifstream list(folder + "/children");
  for (pid_t child = 0; list >> child;) children.push_back(child);
  return children;
}

std::vector<pid_t> children_of(pid_t process) {
  std::vector<pid_t> children;
  std::error_code error;
  for (std::filesystem::directory_iterator thread(formatted("/proc/{}/task", process), error), end;
       !error && thread != end; thread.increment(error)) {
    children.append_range(children_of_thread(thread->path().string()));
  }
  return children;
}

// Whether all threads share the process: a multiprocessing helper, or a `conclave pipe`.
bool is_helper(pid_t process) {
  using namespace std::string_literals;
  const std::string words = read_file(formatted("/proc/{}/cmdline", process)).value_or("");
  return process == ::getpid() || words.contains(".resource_tracker import main") ||
         words.contains(".forkserver import main") || words.contains("\0pipe\0--ttl="s);
}

// Returns the processes and their descendants that are still running and that we may signal.
std::vector<pid_t> running_trees(std::vector<pid_t> processes) {
  if (processes.empty()) return {};
  for (std::size_t i = 0; i < processes.size(); ++i) {
    for (const pid_t child : children_of(processes[i])) {
      if (!std::ranges::contains(processes, child)) processes.push_back(child);
    }
  }
  const std::vector<pid_t> running = running_processes();
  std::erase_if(processes, [&running](pid_t process) {
    return !std::ranges::contains(running, process) || ::kill(process, 0) != 0;
  });
  return processes;
}

// Returns what follows `label` in the first line of the file that has it, or else "".
std::string text_after(std::string_view label, const std::string& path) {
  std::ifstream file(path);
  for (std::string line; std::getline(file, line);) {
    if (const auto at = line.find(label); at != std::string::npos)
      return line.substr(at + label.size());
  }
  return "";
}

}  // namespace

bool is_parent_stopped() {
  // Avoid getppid(), because /proc may belong to another PID namespace.
  const std::string parent = "/proc/" + text_after("PPid:\t", "/proc/self/status");
  const std::string state = text_after("State:\t", parent + "/status");
  // The state does not show a frozen cgroup, so check the paths that systemd and containers use.
  const std::string root = "/sys/fs/cgroup";
  const std::string events = text_after("0::", parent + "/cgroup") + "/cgroup.events";
  const std::string freezer = root + "/freezer" + text_after(":freezer:", parent + "/cgroup");
  return state.starts_with('T') || state.starts_with('t') ||
         text_after("frozen ", root + events) == "1" ||
         text_after("frozen ", root + "/unified" + events) == "1" ||
         text_after("", freezer + "/freezer.state") == "FROZEN";
}

std::uint64_t mark_subprocesses(pid_t program) {
  const auto now = BootClock::now().time_since_epoch() / std::chrono::milliseconds(1);
  const rlimit mark{(tag_of(program) << kTimeBits) + static_cast<rlim_t>(now), RLIM_INFINITY};
  return ::prlimit(program, marked_limit(), &mark, nullptr) == 0 ? mark.rlim_cur : 0;
}

void end_subprocesses(pid_t program, std::uint64_t first, Duration ttl) {
  // The input also closes when the program calls exec(). If it stays alive, kill nothing.
  for (int waited_ms = 0; ::getppid() == program && !is_exiting(program); ++waited_ms) {
    if (waited_ms == 1000) return;
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  const auto is_spared = [program, first, limit = marked_limit()](pid_t process) {
    rlimit mark{};
    return process == program || ::prlimit(process, limit, nullptr, &mark) != 0 ||
           mark.rlim_cur < first || mark.rlim_cur >> kTimeBits != first >> kTimeBits;
  };
  const Instant began = BootClock::now();
  // Require two empty passes, because a pass may miss a process that is forked meanwhile.
  for (int pass = 0, empty_passes = 0; empty_passes < 2 && BootClock::now() < began + ttl; ++pass) {
    std::vector<pid_t> left = running_processes();
    std::erase_if(left, is_spared);
    left = without_agents(left);
    empty_passes = left.empty() ? empty_passes + 1 : 0;
    const bool is_late = BootClock::now() >= began + ttl / 5;
    for (const pid_t process : left) {
      if (pass == 0 || is_late) ::kill(process, is_late ? SIGKILL : SIGTERM);
    }
    if (!left.empty()) std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
}

std::vector<pid_t> subprocesses_of(const GuardedThread& thread) {
  const pid_t program = ::getppid();
  std::vector<pid_t> own = children_of_thread(formatted("/proc/{}/task/{}", program, thread.id));
  std::erase_if(own, [&thread](pid_t child) {
    return std::ranges::contains(thread.spare, child) || is_helper(child);
  });
  // Check each forked pid's parent, because an unrelated process may have reused the pid.
  for (const pid_t server : thread.forked.empty() ? std::vector<pid_t>() : children_of(program)) {
    for (const pid_t child : children_of(server)) {
      if (std::ranges::contains(thread.forked, child) && is_helper(server)) own.push_back(child);
    }
  }
  return running_trees(std::move(own));
}

bool Termination::advance(Instant now) {
  left = running_trees(std::move(left));
  if (std::exchange(has_signalled, true) && now < kill_at) return left.empty();
  for (const pid_t process : left) {
    ::kill(process, now < kill_at ? SIGTERM : SIGKILL);
    ::kill(process, SIGCONT);  // A stopped process handles SIGTERM only once it is continued.
  }
  return left.empty();
}

}  // namespace conclave::pipe_bridge
