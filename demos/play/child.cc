#include "conclave/play/child.h"

#include <csignal>

#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>

namespace play {
namespace {

// In the child, between fork and exec: only system calls.
[[noreturn]] void become(char* const* arguments, Streams streams, int log, pid_t parent) {
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (streams.input < 0) streams.input = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
  // If the parent ended before prctl(), the kernel will not send the signal, so the child ends
  // itself.
  if (::getppid() == parent && streams.input >= 0 && ::dup2(streams.output, STDOUT_FILENO) >= 0 &&
      ::dup2(log, STDERR_FILENO) >= 0 && ::dup2(streams.input, STDIN_FILENO) >= 0) {
    ::execv(arguments[0], arguments);
  }
  constexpr int kCannotRun = 127;
  ::_exit(kCannotRun);
}

}  // namespace

conclave::Result<Pipe> Pipe::make() {
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) {
    return conclave::Error{conclave::Errc::io, "cannot make a pipe"};
  }
  return Pipe{conclave::UniqueFd(ends[0]), conclave::UniqueFd(ends[1])};
}

void Pipe::read_without_blocking() const {
  ::fcntl(reader.get(), F_SETFL, O_NONBLOCK);
}

conclave::Result<Child> Child::start(std::string name, const std::vector<std::string>& command,
                                     const std::filesystem::path& log, Streams streams) {
  Pipe output;
  if (streams.output < 0) {
    conclave::Result<Pipe> made = Pipe::make();
    if (!made) return made.error();
    output = std::move(*made);
    output.read_without_blocking();
    streams.output = output.writer.get();
  }
  const conclave::UniqueFd log_file(
      ::open(log.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  if (!log_file) return conclave::Error{conclave::Errc::io, "cannot write " + log.string()};

  std::vector<char*> arguments;
  arguments.reserve(command.size() + 1);
  for (const std::string& word : command) arguments.push_back(const_cast<char*>(word.c_str()));
  arguments.push_back(nullptr);
  const pid_t parent = ::getpid();
  const pid_t pid = ::fork();
  if (pid < 0) return conclave::Error{conclave::Errc::io, "cannot start " + name};
  if (pid == 0) become(arguments.data(), streams, log_file.get(), parent);
  return Child(std::move(name), pid, std::move(output.reader));
}

Child::Child(Child&& other) noexcept
    : name_(std::move(other.name_)),
      pid_(std::exchange(other.pid_, 0)),
      output_(std::move(other.output_)),
      lines_(std::move(other.lines_)) {}

Child::~Child() {
  kill();
}

void Child::kill() {
  signal(SIGKILL);  // also ends a stopped process
  reap(0);
}

bool Child::reap(int options) {
  int status = 0;
  if (pid_ <= 0 || ::waitpid(pid_, &status, options) != pid_ || WIFSTOPPED(status)) return false;
  constexpr int kSignalBase = 128;
  exit_status_ = WIFSIGNALED(status) ? kSignalBase + WTERMSIG(status) : WEXITSTATUS(status);
  pid_ = 0;
  return true;
}

std::vector<std::string> Child::read_lines() {
  std::vector<std::string> lines;
  if (output_) lines_.fill(output_.get());
  for (std::string line; lines_.next(line);) lines.push_back(line);
  return lines;
}

void Child::signal(int number) const {
  if (pid_ > 0) ::kill(pid_, number);
}

void Child::pause() {
  signal(SIGSTOP);
  reap(WUNTRACED);
}

bool Child::is_running() {
  reap(WNOHANG);
  return pid_ > 0;
}

}  // namespace play
