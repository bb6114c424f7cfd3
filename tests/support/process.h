#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <mutex>
#include <optional>
#include <random>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "conclave/base/check.h"

namespace conclave::test {

// Polls until `condition` holds; false if it does not within `limit`.
template <class Condition>
bool wait_until(Condition condition, std::chrono::milliseconds limit = std::chrono::seconds(30)) {
  const auto end = std::chrono::steady_clock::now() + limit;
  while (!condition()) {
    if (std::chrono::steady_clock::now() > end) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  return true;
}

inline bool can_listen_on(std::uint16_t port) {
  const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  const bool bound =
      fd >= 0 && bind(fd, reinterpret_cast<const sockaddr*>(&address), sizeof(address)) == 0;
  close(fd);
  return bound;
}

// Claims the port for this process until it ends. Returns false if another test process has it. The
// claim is an abstract Unix socket, so the kernel releases it even after a crash.
inline bool claim_port(std::uint16_t port) {
  const int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  sockaddr_un name{};
  name.sun_family = AF_UNIX;
  const std::string words = "conclave-test-port-" + std::to_string(port);
  words.copy(name.sun_path + 1, words.size());  // a leading 0 makes the name abstract
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + words.size());
  const bool claimed = fd >= 0 && bind(fd, reinterpret_cast<const sockaddr*>(&name), size) == 0;
  if (!claimed) close(fd);
  return claimed;
}

// Returns a port that was free just now, a different one for each call and each test process. It is
// below the ephemeral range, so that no outgoing connection takes it before the server binds it.
// Thread-safe.
inline std::uint16_t free_port() {
  static std::mutex mutex;
  static std::random_device random;
  std::uniform_int_distribution<std::uint16_t> below_ephemeral(10'240, 32'767);
  const std::lock_guard lock(mutex);
  for (;;) {
    const std::uint16_t port = below_ephemeral(random);
    if (can_listen_on(port) && claim_port(port)) return port;
  }
}

// A temporary directory, removed with the object.
class TempDir {
 public:
  TempDir() {
    std::string name = (std::filesystem::temp_directory_path() / "conclave-test-XXXXXX").string();
    CONCLAVE_CHECK(mkdtemp(name.data()) != nullptr, "no temporary directory can be made");
    path_ = name;
  }
  ~TempDir() {
    std::error_code ignored;
    std::filesystem::remove_all(path_, ignored);
  }
  TempDir(const TempDir&) = delete;
  TempDir& operator=(const TempDir&) = delete;

  const std::filesystem::path& path() const { return path_; }

 private:
  std::filesystem::path path_;
};

// A child process whose output goes to a file. It is killed and reaped with the object. The kernel
// also kills it when the thread that started it ends, even by a crash, so start it on a thread that
// stays.
class Process {
 public:
  Process(std::vector<std::string> arguments, const std::filesystem::path& output)
      : output_(output) {
    std::vector<char*> argv;
    for (std::string& argument : arguments) argv.push_back(argument.data());
    argv.push_back(nullptr);
    int ends[2];  // a successful exec closes the pipe; a failed one sends its errno
    CONCLAVE_CHECK(pipe2(ends, O_CLOEXEC) == 0, "no pipe can be made");
    const pid_t parent = getpid();
    pid_ = fork();
    if (pid_ == 0) become(argv.data(), output_.c_str(), parent, ends[1]);
    close(ends[1]);
    int failure = 0;
    const bool failed = pid_ < 0 || read(ends[0], &failure, sizeof(failure)) != 0;
    close(ends[0]);
    CONCLAVE_CHECK(!failed, "cannot start " + arguments[0] + ": errno " + std::to_string(failure));
  }
  ~Process() {
    if (!status_) kill(SIGKILL);
    wait();
  }
  Process(const Process&) = delete;
  Process& operator=(const Process&) = delete;

  pid_t pid() const { return pid_; }
  void kill(int signal) const { ::kill(pid_, signal); }
  // Sends SIGSTOP and waits until the process has stopped, because its threads run on for a moment
  // after the signal.
  void pause() const {
    kill(SIGSTOP);
    siginfo_t ignored{};
    while (waitid(P_PID, static_cast<id_t>(pid_), &ignored, WSTOPPED) < 0 && errno == EINTR) {
    }
  }
  // Waits for the end of the process; returns its status as waitpid() reports it.
  int wait() {
    if (!status_) {
      int status = 0;
      while (waitpid(pid_, &status, 0) < 0 && errno == EINTR) {
      }
      status_ = status;
    }
    return *status_;
  }
  // The status, if the process has ended.
  std::optional<int> poll() {
    int status = 0;
    if (!status_ && waitpid(pid_, &status, WNOHANG) == pid_) status_ = status;
    return status_;
  }
  std::string output() const {
    std::ifstream file(output_, std::ios::binary);
    return {std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>()};
  }

 private:
  // Runs in the child after fork(), where other threads may hold locks for ever, so only
  // async-signal-safe functions may be called.
  [[noreturn]] static void become(char* const* argv, const char* output, pid_t parent,
                                  int error_fd) {
    // The child gets its own process group, because the kernel sends SIGHUP to a whole group that
    // becomes orphaned while one of its processes is stopped.
    setpgid(0, 0);
    const int in = open("/dev/null", O_RDONLY | O_CLOEXEC);
    const int out = open(output, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == parent && in >= 0 && out >= 0 &&
        dup2(in, STDIN_FILENO) >= 0 && dup2(out, STDOUT_FILENO) >= 0 &&
        dup2(out, STDERR_FILENO) >= 0) {
      execv(argv[0], argv);
    }
    const int failure = errno;
    static_cast<void>(!write(error_fd, &failure, sizeof(failure)));
    _exit(127);
  }

  std::filesystem::path output_;
  pid_t pid_ = 0;
  std::optional<int> status_;
};

}  // namespace conclave::test
