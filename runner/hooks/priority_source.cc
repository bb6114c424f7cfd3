#include "conclave/runner/hooks/priority_source.h"

#include <cerrno>
#include <charconv>
#include <string>
#include <system_error>

#include <fcntl.h>
#include <unistd.h>

#include "conclave/base/text/text.h"
#include "conclave/runner/guardian/repeated_command.h"

namespace conclave::runner {

Result<PrioritySource> PrioritySource::prepare(const std::string& text,
                                               std::chrono::milliseconds timeout,
                                               std::span<char> command_line) {
  const UniqueFd own_output(::fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1));
  int ends[2];
  if (!own_output.valid() || ::pipe2(ends, O_CLOEXEC) != 0) {
    return Error{Errc::io, "cannot make a pipe: " + std::generic_category().message(errno)};
  }
  UniqueFd read_end(ends[0]);
  const UniqueFd write_end(ends[1]);
  ::fcntl(read_end.get(), F_SETFL, O_NONBLOCK);
  // The line inherits the standard output that its guardian was forked with.
  ::dup2(write_end.get(), STDOUT_FILENO);
  auto line = GuardedCommand::prepare({"/bin/sh", "-c", text},
                                      {.repeated = true, .outlasts_readers = true}, command_line);
  ::dup2(own_output.get(), STDOUT_FILENO);
  if (!line) return line.error();
  return PrioritySource(*std::move(line), std::move(read_end), timeout);
}

Result<std::int64_t> PrioritySource::read(const std::stop_token& stop) {
  const Instant deadline = BootClock::now() + timeout_;
  const CommandEnd end = run_once(line_, {}, stop, deadline);
  std::string printed;
  char bytes[4096];
  for (ssize_t size = 0; (size = ::read(output_.get(), bytes, sizeof(bytes))) > 0;) {
    printed.append(bytes, static_cast<std::size_t>(size));
  }
  if (BootClock::now() >= deadline) return Error{Errc::io, "has not ended in time"};
  if (!end.started || end.wait_status != 0) return Error{Errc::io, "has failed"};
  const std::string_view text = trimmed(printed);
  std::int64_t number = 0;
  const auto [rest, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || rest != text.data() + text.size()) {
    return Error{Errc::io, "has not printed one whole number of 64 bits"};
  }
  return number;
}

}  // namespace conclave::runner
