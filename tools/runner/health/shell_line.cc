#include "conclave/runner/health/shell_line.h"

#include <cerrno>
#include <optional>

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "conclave/base/text/format.h"
#include "conclave/base/text/text.h"
#include "conclave/runner/guardian/guarded_command.h"
#include "conclave/runner/guardian/notice.h"

namespace conclave::runner {

Result<ShellLine> ShellLine::prepare(const std::string& text, Options options,
                                     std::span<char> command_line) {
  UniqueFd own_output;
  UniqueFd read_end;
  UniqueFd own_errors;
  UniqueFd errors;
  if (options.captures_output) {
    own_output = UniqueFd(::fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1));
    int ends[2];
    if (!own_output.valid() || ::pipe2(ends, O_CLOEXEC) != 0) {
      return errno_error("cannot make a pipe", errno);
    }
    read_end = UniqueFd(ends[0]);
    ::fcntl(read_end.get(), F_SETFL, O_NONBLOCK);
    // Redirect stdout during the fork, because the command inherits its guardian's stdout.
    ::dup2(UniqueFd(ends[1]).get(), STDOUT_FILENO);
  }
  if (options.prints_errors_once) {
    own_errors = UniqueFd(::fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1));
    // Use a file, because a pipe would block a command that writes much.
    if (own_errors.valid()) errors = UniqueFd(::memfd_create("errors", MFD_CLOEXEC));
    if (errors.valid()) {
      ::fcntl(errors.get(), F_SETFL, O_APPEND);
      ::dup2(errors.get(), STDERR_FILENO);
    }
  }
  std::optional<ReportFile> reports;
  if (options.takes_reports) reports.emplace();
  auto line = GuardedCommand::prepare({"/bin/sh", "-c", text},
                                      {.repeated = true, .outlasts_readers = true}, command_line);
  if (options.captures_output) ::dup2(own_output.get(), STDOUT_FILENO);
  if (errors.valid()) ::dup2(own_errors.get(), STDERR_FILENO);
  if (reports) reports->stop_passing_on();
  if (!line) return line.error();
  return ShellLine(*std::move(line), std::move(read_end), std::move(errors), std::move(reports));
}

Result<std::string> ShellLine::run(Duration timeout, const std::stop_token& stop,
                                   Environment environment) {
  const Instant deadline = BootClock::now() + timeout;
  if (runs_) {
    line_.end_now();
    runs_ = !await_end(line_, stop, deadline);
    take_output();
    if (reports_) reports_->take();
  }
  if (reports_) environment = reports_->named_in(std::move(environment));
  std::optional<CommandEnd> end;
  if (!runs_) {
    start_once(line_, std::move(environment));
    end = await_end(line_, stop, deadline);
    runs_ = !end;
    if (runs_) line_.terminate();
  }
  if (runs_ && stop.stop_requested()) {
    runs_ = !await_end(line_, {}, BootClock::now() + 2 * KillSchedule::kGrace);
  }
  std::string output = take_output();
  if (reports_) report_ = reports_->take();
  if (!stop.stop_requested()) print_new_errors();
  if (!end || BootClock::now() >= deadline) return Error{Errc::io, "has not ended in time"};
  if (!end->started) return Error{Errc::io, "cannot be run"};
  if (end->cause == EndCause::abandoned) {
    return Error{Errc::io, "has lost its guardian, which was killed; start conclave again"};
  }
  const int ended = end->wait_status;
  const int status = WIFEXITED(ended) ? WEXITSTATUS(ended) : 128 + WTERMSIG(ended);
  if (status != 0 && !report_.error.empty()) return Error{Errc::io, "fails: " + report_.error};
  if (status != 0) return Error{Errc::io, formatted("has ended with {}", status)};
  return output;
}

std::string ShellLine::take_output() const {
  std::string output;
  char bytes[4096];
  for (ssize_t size = 0; (size = ::read(output_.get(), bytes, sizeof(bytes))) > 0;) {
    output.append(bytes, static_cast<std::size_t>(size));
  }
  return output;
}

void ShellLine::print_new_errors() {
  char bytes[2048];
  const ssize_t size = ::pread(errors_.get(), bytes, sizeof(bytes), 0);
  if (size < 0 || ::ftruncate(errors_.get(), 0) != 0) return;
  const std::string errors(trimmed({bytes, static_cast<std::size_t>(size)}));
  if (std::exchange(last_errors_, errors) != errors && !errors.empty()) try_to_tell(errors);
}

}  // namespace conclave::runner
