#include "conclave/runner/health/monitor.h"

#include <algorithm>
#include <cerrno>
#include <cstddef>

#include <fcntl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "conclave/base/os/stop.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/split.h"
#include "conclave/base/text/text.h"
#include "conclave/runner/guardian/notice.h"

namespace conclave::runner {
namespace {

// Limits a question's size, so that it fits into an empty pipe and writing it never blocks.
constexpr std::size_t kQuestionLeaderBytesMax = 2048;
// Use a high descriptor, because scripts use the low numbers for their own redirections.
constexpr int kLowestPeersFd = 60;

std::size_t unread_bytes(const UniqueFd& pipe) {
  int size = 0;
  return ::ioctl(pipe.get(), FIONREAD, &size) == 0 ? static_cast<std::size_t>(size) : 0;
}

// Does not block, as long as nobody else reads from the pipe.
std::string take_unread(const UniqueFd& pipe) {
  std::string bytes(unread_bytes(pipe), '\0');
  const ssize_t size = bytes.empty() ? 0 : ::read(pipe.get(), bytes.data(), bytes.size());
  bytes.resize(static_cast<std::size_t>(std::max<ssize_t>(size, 0)));
  return bytes;
}

int poll_timeout_ms(Instant deadline) {
  const Duration left =
      std::clamp<Duration>(deadline - BootClock::now(), Duration(0), std::chrono::minutes(1));
  return static_cast<int>(std::chrono::ceil<std::chrono::milliseconds>(left).count());
}

}  // namespace

bool MonitorResponse::take_line(std::string_view line) {
  line = trimmed(line);
  const std::string_view word = take_until(line, ' ');
  const auto number = parse_integer<std::int64_t>(trimmed(line));
  if ((word != "ok" && word != "fail" && word != "check") || (!number && trimmed(line) != "-")) {
    return false;
  }
  health = word == "ok" ? Health::ok : word == "fail" ? Health::fail : Health::check;
  position = number;
  return true;
}

Result<Monitor> Monitor::prepare(const std::string& line, std::string name, Environment environment,
                                 std::span<char> command_line) {
  Pipe questions;
  Pipe responses;
  for (Pipe* pipe : {&questions, &responses}) {
    int ends[2];
    if (::pipe2(ends, O_CLOEXEC) != 0) return errno_error("cannot make a pipe", errno);
    *pipe = {UniqueFd(ends[0]), UniqueFd(ends[1])};
  }
  UniqueFd peers(
      ::fcntl(UniqueFd(::memfd_create("peers", MFD_CLOEXEC)).get(), F_DUPFD, kLowestPeersFd));
  if (peers.valid())
    environment.emplace_back("CONCLAVE_CANDIDATES", "/dev/fd/" + std::to_string(peers.get()));
  // Redirect stdin and stdout during the fork, because the command inherits its guardian's.
  const UniqueFd own_input(::fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1));
  const UniqueFd own_output(::fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1));
  if (!own_input.valid() || !own_output.valid()) return errno_error("cannot make a pipe", errno);
  // NOLINTNEXTLINE(clang-analyzer-unix.StdCLibraryFunctions): the loop has opened both pipes
  ::dup2(questions.read_end.get(), STDIN_FILENO);
  ::dup2(responses.write_end.get(), STDOUT_FILENO);
  auto guarded = GuardedCommand::prepare(
      {"/bin/sh", "-c", line}, {.repeated = true, .outlasts_readers = true}, command_line);
  ::dup2(own_input.get(), STDIN_FILENO);
  ::dup2(own_output.get(), STDOUT_FILENO);
  if (peers.valid()) ::fcntl(peers.get(), F_SETFD, FD_CLOEXEC);
  if (!guarded) return guarded.error();
  // The monitor reports on stdout. Code shared with other hooks still needs CONCLAVE_REPORT.
  environment.emplace_back("CONCLAVE_REPORT", "/dev/null");
  return Monitor(*std::move(guarded), std::move(questions), std::move(responses), std::move(peers),
                 std::move(name), std::move(environment));
}

MonitorResponse Monitor::ask(std::string_view role, std::string_view leader, Duration timeout,
                             const std::stop_token& stop) {
  const Instant deadline = BootClock::now() + timeout;
  if (state_ != State::running && !start(deadline, stop)) return {};
  // Discard output that the monitor printed before this question, because it is stale.
  take_unread(answers_.read_end);
  const std::string question =
      formatted("{} {}\n", role, printable(std::string(leader.substr(0, kQuestionLeaderBytesMax))));
  Result<MonitorResponse> response = Error{Errc::io, "cannot be asked"};
  if (::write(questions_.write_end.get(), question.data(), question.size()) > 0) {
    response = await_response(deadline, stop);
  }
  if (response) {
    has_answered_ = true;
    told_.clear();
    pauses_.reset();
    watch(response->report.watched_pid);
    return *std::move(response);
  }
  line_.terminate();
  state_ = State::ending;
  if (stop.stop_requested()) return {};
  if (response.error().code == Errc::timed_out && has_answered_) {
    return {.health = MonitorResponse::Health::fail,
            .report = {.error = "no answer within " + go_duration(timeout)}};
  }
  start_at_ = BootClock::now() + pauses_.next();
  if (std::exchange(told_, response.error().message) != response.error().message) {
    remark(formatted("{} {}; using check and priority-from until it works", name_, told_));
  }
  return {};
}

bool Monitor::start(Instant deadline, const std::stop_token& stop) {
  if (BootClock::now() < start_at_) return false;
  if (state_ == State::ending) {
    line_.end_now();
    // Wait only briefly, so that a monitor stuck in the kernel leaves time for the fallback hooks.
    const Instant soon = BootClock::now() + std::chrono::milliseconds(200);
    if (!await_end(line_, stop, std::min(deadline, soon))) return false;
  }
  take_unread(questions_.read_end);
  take_unread(answers_.read_end);
  start_once(line_, environment_);
  state_ = State::running;
  return true;
}

Result<MonitorResponse> Monitor::await_response(Instant deadline, const std::stop_token& stop) {
  const StopEvent stopped(stop);
  MonitorResponse response;
  LineBuffer buffer;
  for (;;) {
    pollfd sources[3] = {
        {answers_.read_end.get(), POLLIN, 0}, {line_.fd(), POLLIN, 0}, {stopped.fd(), POLLIN, 0}};
    ::poll(sources, 3, poll_timeout_ms(deadline));
    for (const std::string& line : buffer.add(take_unread(answers_.read_end))) {
      if (trimmed(line).empty() || response.report.add_line(line)) continue;
      if (!response.take_line(line)) {
        return Error{Errc::io, "has printed \"" + printable(line.substr(0, 60)) +
                                   "\" in the place of an answer"};
      }
      if (unread_bytes(questions_.read_end) == 0) return response;
      return Error{Errc::io, "has answered before it has read the question"};
    }
    if (line_.poll_end()) return Error{Errc::io, "has ended"};
    if (stop.stop_requested() || BootClock::now() >= deadline) {
      return Error{Errc::timed_out, "has not answered in time"};
    }
  }
}

// pidfd_open() fails before Linux 5.3. The next regular check then detects the process's exit.
void Monitor::watch(pid_t pid) {
  if (std::exchange(watched_pid_, pid) == pid) return;
  watched_ = UniqueFd(pid == 0 ? -1 : static_cast<int>(::syscall(SYS_pidfd_open, pid, 0)));
}

bool Monitor::await_exit(Instant deadline, const std::stop_token& stop) {
  const StopEvent stopped(stop);
  while (!stop.stop_requested() && BootClock::now() < deadline) {
    pollfd sources[3] = {{watched_.get(), POLLIN, 0},
                         {state_ == State::running ? line_.fd() : -1, POLLIN, 0},
                         {stopped.fd(), POLLIN, 0}};
    ::poll(sources, 3, poll_timeout_ms(deadline));
    if (sources[0].revents != 0) watched_.reset();
    if (sources[0].revents != 0 || sources[1].revents != 0) return true;
  }
  return false;
}

// The file is emptied first, so that a reader never sees a mixture of two lists.
void Monitor::set_peers(const std::vector<std::string>& values) const {
  std::string lines;
  for (const std::string& value : values) lines += printable(value) + "\n";
  if (!peers_.valid() || ::ftruncate(peers_.get(), 0) != 0) return;
  if (::pwrite(peers_.get(), lines.data(), lines.size(), 0) < 0) {
    remark(name_ + " cannot be told the other candidates");
  }
}

void Monitor::update(const Environment& variables) {
  for (auto& [name, value] : environment_) {
    const auto given = std::ranges::find(variables, name, &Environment::value_type::first);
    if (given != variables.end() && std::exchange(value, given->second) != given->second) stop();
  }
}

void Monitor::stop() {
  if (state_ == State::stopped) return;
  line_.terminate();
  await_end(line_, {}, BootClock::now() + 2 * KillSchedule::kGrace);
  state_ = State::ending;
}

}  // namespace conclave::runner
