#include "conclave/pipe/subprocesses.h"

#include <chrono>
#include <csignal>
#include <thread>
#include <vector>

#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "conclave/runner/guardian/process_tree.h"

namespace conclave::pipe_bridge {
namespace {

// A mark identifies the program, and ends in this many bits of milliseconds since the boot.
constexpr unsigned kTimeBits = 40;

// Programs in different containers can have the same process id.
rlim_t tag_of(pid_t program) {
  struct stat space {};
  ::stat("/proc/self/ns/pid", &space);
  return (static_cast<rlim_t>(program) + space.st_ino * 2'654'435'761) % (1U << 23U);
}

}  // namespace

std::uint64_t mark_subprocesses(pid_t program) {
  const auto now = BootClock::now().time_since_epoch() / std::chrono::milliseconds(1);
  const rlimit mark{(tag_of(program) << kTimeBits) + static_cast<rlim_t>(now), RLIM_INFINITY};
  ::prlimit(program, RLIMIT_LOCKS, &mark, nullptr);
  return mark.rlim_cur;
}

void end_subprocesses(pid_t program, std::uint64_t first, Duration ttl) {
  // The input also ends at an exec(), and then the program lives on.
  for (int waited_ms = 0; ::getppid() == program; ++waited_ms) {
    if (waited_ms == 1000) return;
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  const auto is_spared = [program, first](pid_t process) {
    rlimit mark{};
    return process == program || ::prlimit(process, RLIMIT_LOCKS, nullptr, &mark) != 0 ||
           mark.rlim_cur < first || mark.rlim_cur >> kTimeBits != first >> kTimeBits;
  };
  const Instant began = BootClock::now();
  // One pass may miss a process that is forked during it.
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

}  // namespace conclave::pipe_bridge
