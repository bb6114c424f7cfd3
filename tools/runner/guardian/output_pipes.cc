#include "conclave/runner/guardian/output_pipes.h"

#include <algorithm>
#include <chrono>
#include <csignal>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "conclave/runner/guardian/process_tree.h"

namespace conclave {
namespace {

// If a pipe's reader is alive this long after a keypress, assume that it has survived.
constexpr std::chrono::seconds kTimeForReadersToDie{2};
// How long to wait for COMMAND to stop. Keep it short, since no deadline is enforced meanwhile.
constexpr std::chrono::milliseconds kTimeToStop{50};

bool is_full(int write_end) {
  pollfd room{write_end, POLLOUT, 0};
  return ::poll(&room, 1, 0) == 0;
}

// Writes to the terminal, because standard error may be the pipe that is being discarded.
void tell_of_discarding() {
  constexpr std::string_view kLine =
      "conclave: the command is still running, and its output is discarded; Ctrl-C again closes "
      "its pipe\n";
  const UniqueFd terminal(::open("/dev/tty", O_WRONLY | O_NONBLOCK | O_CLOEXEC));
  [[maybe_unused]] const ssize_t size = ::write(terminal.get(), kLine.data(), kLine.size());
}

}  // namespace

OutputPipes::OutputPipes(pid_t supervisor, pid_t job) : job_(job) {
  // Skip the pipes that an outer guardian also has, because that guardian handles them.
  const pid_t outer = guardian_above(supervisor);
  std::set<std::string> known;
  for (const int descriptor : descriptors_of(outer)) known.insert(file_of(outer, descriptor));
  for (const int descriptor : descriptors_of(::getpid())) {
    struct stat status {};
    if (::fstat(descriptor, &status) == 0 && S_ISFIFO(status.st_mode) &&
        (::fcntl(descriptor, F_GETFL) & O_ACCMODE) == O_WRONLY &&
        known.insert(file_of(::getpid(), descriptor)).second) {
      pipes_.push_back({.write_end = descriptor});
    }
  }
}

void OutputPipes::open(Pipe& pipe) {
  const std::string path = "/proc/self/fd/" + std::to_string(pipe.write_end);
  pipe.read_end = UniqueFd(::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
}

// Asks the kernel whether the pipe has a reader that /proc hides. This works only while our own
// read end is closed. COMMAND is stopped meanwhile, or one of its writes could cause SIGPIPE.
bool OutputPipes::has_hidden_reader(Pipe& pipe, pid_t listener) {
  signal_descendants(SIGSTOP, {listener});
  const Instant deadline = BootClock::now() + kTimeToStop;
  while (BootClock::now() < deadline && !std::ranges::all_of(descendants({listener}), is_stopped)) {
    ::poll(nullptr, 0, 1);
  }
  pipe.read_end.reset();
  pollfd sink{pipe.write_end, POLLOUT, 0};
  ::poll(&sink, 1, 0);
  open(pipe);
  signal_descendants(SIGCONT, {listener});
  return (sink.revents & POLLERR) == 0;
}

void OutputPipes::on_key(bool is_new) {
  if (is_new && has_told_) pipes_.clear();
  readers_stay_at_ = BootClock::now() + kTimeForReadersToDie;
  for (Pipe& pipe : pipes_) {
    if (!pipe.read_end.valid()) open(pipe);
  }
}

void OutputPipes::add_sources(std::vector<pollfd>& sources) const {
  for (const Pipe& pipe : pipes_) {
    if (pipe.is_discarded) sources.push_back({pipe.read_end.get(), POLLIN, 0});
  }
}

bool OutputPipes::attend(pid_t listener) {
  const bool is_due = BootClock::now() >= readers_stay_at_;
  bool is_undecided = false;
  for (Pipe& pipe : pipes_) {
    if (!pipe.read_end.valid()) continue;
    // The search for readers is costly, so do it only when its result is needed.
    if (!pipe.is_discarded && (is_due || is_full(pipe.write_end))) {
      const std::optional<bool> is_read = has_reader(pipe.write_end, job_);
      pipe.is_discarded = !(is_read ? *is_read : has_hidden_reader(pipe, listener));
    }
    if (pipe.is_discarded) {
      if (is_due && !std::exchange(has_told_, true)) tell_of_discarding();
      is_undecided = is_undecided || !is_due;
      // Only one read, because a command that writes without a pause must not delay a deadline.
      char text[65536];
      [[maybe_unused]] const ssize_t size = ::read(pipe.read_end.get(), text, sizeof(text));
    } else if (is_due) {
      pipe.read_end.reset();
    } else {
      is_undecided = true;
    }
  }
  return is_undecided;
}

}  // namespace conclave
