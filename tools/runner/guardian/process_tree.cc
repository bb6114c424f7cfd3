#include "conclave/runner/guardian/process_tree.h"

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <string_view>
#include <system_error>
#include <unordered_set>

#include <dirent.h>
#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "conclave/base/os/file.h"
#include "conclave/base/text/format.h"

namespace conclave {
namespace {

struct ProcessLine {
  pid_t pid;
  pid_t parent;
  bool zombie;
  bool stopped;
};

// /proc/<pid>/stat is "pid (comm) state ppid …"; comm may hold anything, so the last ')' counts.
std::optional<ProcessLine> read_process(pid_t pid) {
  const std::string path = formatted("/proc/{}/stat", pid);
  const int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return std::nullopt;
  char text[512];
  const ssize_t size = ::read(file, text, sizeof(text) - 1);
  ::close(file);
  if (size <= 0) return std::nullopt;
  text[size] = '\0';
  const char* after_name = std::strrchr(text, ')');
  if (after_name == nullptr || after_name[1] != ' ' || after_name[2] == '\0') return std::nullopt;
  const char state = after_name[2];
  char* field = nullptr;
  const auto parent = static_cast<pid_t>(std::strtol(after_name + 3, &field, 10));
  // The state is that of the main thread, which may have ended before the others. Their number is
  // the 16th field after the parent.
  long long threads = 0;
  for (int i = 0; i < 16; ++i) threads = std::strtoll(field, &field, 10);
  return ProcessLine{pid, parent, (state == 'Z' || state == 'X') && threads <= 1, state == 'T'};
}

// Links are compared and not followed, because a file on a dead server would block.
std::filesystem::path target_of(const std::string& link) {
  std::error_code ignored;
  return std::filesystem::read_symlink(link, ignored);
}

// The numbers in the /proc of another namespace would name other processes here.
bool has_own_proc() {
  return target_of("/proc/self") == std::to_string(::getpid());
}

// The processes or descriptors that a folder of /proc lists. nullopt if it cannot be read.
std::optional<std::vector<int>> numbers_in(const std::string& path) {
  const std::unique_ptr<DIR, int (*)(DIR*)> folder(::opendir(path.c_str()), ::closedir);
  if (!folder) return std::nullopt;
  std::vector<int> numbers;
  // NOLINTNEXTLINE(concurrency-mt-unsafe): each DIR is used by one thread
  while (const dirent* entry = ::readdir(folder.get())) {
    if (entry->d_name[0] < '0' || entry->d_name[0] > '9') continue;
    numbers.push_back(static_cast<int>(std::strtol(entry->d_name, nullptr, 10)));
  }
  return numbers;
}

std::vector<ProcessLine> all_processes() {
  if (!has_own_proc()) return {};
  std::vector<ProcessLine> processes;
  for (const pid_t pid : numbers_in("/proc").value_or(std::vector<int>())) {
    if (const auto line = read_process(pid)) processes.push_back(*line);
  }
  return processes;
}

// Returns "" if the process has ended.
std::string first_line(pid_t pid, const char* file_name) {
  std::ifstream file("/proc/" + std::to_string(pid) + "/" + file_name);
  std::string line;
  std::getline(file, line);
  return line;
}

// ControlPersist keeps a connection open under the title "ssh: SOCKET [mux]". Another job may be
// using it. The kernel lists the socket once, and again for each client, with a temporary ending.
bool is_idle_ssh_master(const std::string& title) {
  constexpr std::string_view kLead = "ssh: ";
  const std::size_t end = title.rfind(" [mux]");
  if (!title.starts_with(kLead) || end == std::string::npos || end < kLead.size()) return false;
  const std::string socket = " " + title.substr(kLead.size(), end - kLead.size()) + ".";
  std::ifstream table("/proc/net/unix");
  int count = 0;
  for (std::string line; std::getline(table, line);) {
    if (line.contains(socket)) ++count;
  }
  return count <= 1;
}

// ProxyJump carries such a connection in a second process, `ssh -W`.
bool is_ssh_jump(const std::string& words) {
  return words.find(std::string_view("\0-W\0", 4)) != std::string::npos;
}

}  // namespace

bool adopt_orphans() {
  return ::prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) == 0;
}

void continue_if_stopped(pid_t child) {
  siginfo_t state{};
  const auto id = static_cast<id_t>(child);
  if (::waitid(P_PID, id, &state, WSTOPPED | WNOHANG) == 0 && state.si_pid == child) {
    ::kill(child, SIGCONT);
  }
}

std::vector<pid_t> descendants(const std::vector<pid_t>& spared) {
  std::vector<ProcessLine> processes = all_processes();
  std::erase_if(processes,
                [&](const ProcessLine& line) { return std::ranges::count(spared, line.pid) > 0; });
  // Parents may come after their children in the list: sweep until nothing is added.
  std::unordered_set<pid_t> family{::getpid()};
  std::vector<pid_t> found;
  for (bool grown = true; grown;) {
    grown = false;
    for (const ProcessLine& process : processes) {
      if (!family.contains(process.parent) || !family.insert(process.pid).second) continue;
      grown = true;
      if (!process.zombie) found.push_back(process.pid);
    }
  }
  return found;
}

std::vector<pid_t> running_processes() {
  std::vector<pid_t> found;
  for (const ProcessLine& process : all_processes()) {
    if (!process.zombie) found.push_back(process.pid);
  }
  return found;
}

bool is_stopped(pid_t process) {
  const auto line = read_process(process);
  return line && line->stopped;
}

bool is_orphaned(pid_t group) {
  const std::vector<ProcessLine> processes = all_processes();
  bool has_member = false;
  for (const ProcessLine& member : processes) {
    if (member.zombie || ::getpgid(member.pid) != group) continue;
    has_member = true;
    // The parent is 0 if it lives outside the container.
    if (member.parent == 0 || ::getsid(member.parent) != ::getsid(member.pid)) continue;
    const bool is_hidden = std::ranges::count(processes, member.parent, &ProcessLine::pid) == 0;
    if (is_hidden || ::getpgid(member.parent) != group) return false;
  }
  return has_member;
}

pid_t guardian_above(pid_t process) {
  while (const auto line = read_process(process)) {
    process = line->parent;
    if (name_of_process(process) == kGuardianName) return process;
  }
  return 0;
}

// A `conclave` that leads its group has no caller there: the others are its own pipeline.
bool has_parallel_programs(pid_t supervisor) {
  std::unordered_set<pid_t> callers;
  std::unordered_set<pid_t> jobs;
  bool is_supervisor = true;
  for (pid_t pid = supervisor; const auto line = read_process(pid);) {
    callers.insert(pid);
    if (is_supervisor && ::getpgid(pid) != pid) jobs.insert(::getpgid(pid));
    is_supervisor = name_of_process(pid) == kGuardianName;
    pid = line->parent;
  }
  return std::ranges::any_of(all_processes(), [&](const ProcessLine& process) {
    return !process.zombie && jobs.contains(::getpgid(process.pid)) &&
           !callers.contains(process.pid) && name_of_process(process.pid) != kListenerName;
  });
}

std::vector<int> descriptors_of(pid_t process) {
  if (!has_own_proc()) return {};
  return numbers_in("/proc/" + std::to_string(process) + "/fd").value_or(std::vector<int>());
}

std::string file_of(pid_t process, int descriptor) {
  return target_of("/proc/" + std::to_string(process) + "/fd/" + std::to_string(descriptor));
}

std::optional<bool> has_reader(int pipe, pid_t job) {
  const std::filesystem::path name = target_of("/proc/self/fd/" + std::to_string(pipe));
  bool is_shared = false;
  bool may_hide_reader = false;
  for (const ProcessLine& process : all_processes()) {
    if (process.zombie || process.pid == ::getpid()) continue;
    const std::string folder = "/proc/" + std::to_string(process.pid) + "/fd/";
    const auto descriptors = numbers_in(folder);
    // Root without CAP_SYS_PTRACE may list another user's descriptors, but may read no link.
    const bool is_hidden = !descriptors || target_of(folder + "../cwd").empty();
    const bool may_read = name.is_absolute() || ::getpgid(process.pid) == job;  // a FIFO has a path
    if (is_hidden && may_read && process.pid != job) may_hide_reader = true;
    for (const int descriptor : descriptors.value_or(std::vector<int>())) {
      const std::string link = folder + std::to_string(descriptor);
      // The link's own mode tells how the file was opened.
      struct stat status {};
      if (target_of(link) == name && ::lstat(link.c_str(), &status) == 0 &&
          (status.st_mode & S_IRUSR) != 0) {
        if (name_of_process(process.pid) != kGuardianName) return true;
        is_shared = true;
      }
    }
  }
  return is_shared ? std::optional(may_hide_reader) : std::nullopt;
}

std::string name_of_process(pid_t process) {
  return first_line(process, "comm");
}

// `su -` and `systemd-run --scope` move a process out of its unit.
bool has_signalled_unit(pid_t sender, pid_t process) {
  const auto groups_of = [](pid_t pid) {
    return read_file("/proc/" + std::to_string(pid) + "/cgroup").value_or("");
  };
  return name_of_process(sender) == "systemd" && groups_of(process) == groups_of(::getpid());
}

std::string names_of(const std::vector<pid_t>& processes) {
  constexpr std::size_t kNamesMax = 10;
  std::string names;
  std::size_t named = 0;
  for (const pid_t pid : processes) {
    std::string name = first_line(pid, "comm");
    if (name.empty()) continue;
    if (++named > kNamesMax) return names + ", …";
    std::ranges::replace_if(
        name, [](unsigned char letter) { return letter < 0x20 || letter == 0x7f; }, '?');
    names += formatted("{}{} ({})", named == 1 ? "" : ", ", pid, name);
  }
  return names;
}

std::vector<pid_t> without_agents(std::vector<pid_t> processes) {
  constexpr std::string_view kAgents[] = {"gpg-agent", "dirmngr",    "keyboxd",
                                          "scdaemon",  "tpm2daemon", "ssh-agent"};
  std::erase_if(processes,
                [&](pid_t pid) { return std::ranges::count(kAgents, first_line(pid, "comm")); });
  const auto erase_ssh_if = [&processes](bool (*matches)(const std::string& words)) {
    return std::erase_if(processes, [matches](pid_t pid) {
      return first_line(pid, "comm") == "ssh" && matches(first_line(pid, "cmdline"));
    });
  };
  if (erase_ssh_if(is_idle_ssh_master) > 0) erase_ssh_if(is_ssh_jump);
  return processes;
}

Signalled signal_descendants(int signal, const std::vector<pid_t>& spared) {
  Signalled signalled;
  for (const pid_t pid : descendants(spared)) {
    if (::kill(pid, signal) == 0) {
      signalled.reached = true;
    } else if (errno == EPERM) {
      signalled.out_of_reach = pid;
    }
    if (signal == SIGTERM) ::kill(pid, SIGCONT);
  }
  return signalled;
}

void kill_all_descendants(const std::vector<pid_t>& spared) {
  // One pass may miss a process whose parent ends during it.
  for (int empty_passes = 0; empty_passes < 3;) {
    const Signalled killed = signal_descendants(SIGKILL, spared);
    if (killed.is_in_vain()) return;
    empty_passes = killed.reached ? 0 : empty_passes + 1;
    pid_t reaped = 0;
    do {
      reaped = ::waitpid(-1, nullptr, WNOHANG);
    } while (reaped > 0);
    if (reaped < 0 && errno == ECHILD) return;
    const timespec pause{.tv_sec = 0, .tv_nsec = 2'000'000};
    ::nanosleep(&pause, nullptr);
  }
}

}  // namespace conclave
