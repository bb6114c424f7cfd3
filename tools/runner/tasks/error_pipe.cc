#include "conclave/runner/tasks/error_pipe.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstddef>

#include <fcntl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "conclave/base/os/stop.h"
#include "conclave/base/os/write_all.h"
#include "conclave/base/text/last_output.h"

namespace conclave::runner {

Result<ErrorPipe> ErrorPipe::open() {
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) return errno_error("cannot make a pipe", errno);
  ::fchmod(ends[1], 0622);  // A command that has changed its user may open /dev/stderr.
  return ErrorPipe{UniqueFd(ends[0]), UniqueFd(ends[1])};
}

std::string ErrorPipe::copy_until(const std::stop_token& ended) const {
  // Keep more than kOutputMax, so that the text can later be cut at a character boundary.
  constexpr std::size_t kKept = 2 * kOutputMax;
  const StopEvent event(ended);
  std::string last;
  // Read only the bytes that are in the pipe now, because an unkillable process may keep writing.
  const auto copy = [&] {
    int waiting = 0;
    ::ioctl(read_end.get(), FIONREAD, &waiting);
    std::string bytes(static_cast<std::size_t>(waiting), '\0');
    if (waiting == 0 || ::read(read_end.get(), bytes.data(), bytes.size()) != waiting) return;
    write_all(STDERR_FILENO, bytes);  // errors are ignored, as stderr may have no reader
    last += bytes;
    last.erase(0, last.size() - std::min(last.size(), kKept));
  };
  for (bool is_over = false; !is_over; copy()) {
    std::array<pollfd, 2> sources{{{read_end.get(), POLLIN, 0}, {event.fd(), POLLIN, 0}}};
    ::poll(sources.data(), sources.size(), /*timeout=*/1000);
    is_over = ended.stop_requested() || (sources[0].revents & POLLHUP) != 0;
  }
  return last;
}

Result<UniqueFd> ErrorPipe::fork_heir() const {
  Result<ErrorPipe> gate = open();
  if (!gate) return gate.error();
  const pid_t heir = ::fork();
  if (heir < 0) return errno_error("cannot start a process", errno);
  if (heir > 0) return std::move(gate->write_end);
  ::setsid();
  ::dup2(gate->read_end.get(), STDIN_FILENO);
  ::dup2(read_end.get(), STDOUT_FILENO);
  ::execl("/bin/sh", "sh", "-c", "trap '' TERM; read -r _; exec cat <&1 >&2", nullptr);
  ::_exit(1);
}

}  // namespace conclave::runner
