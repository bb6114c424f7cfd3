#include "conclave/runner/guardian/output_pipes.h"

#include <chrono>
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

// A reader that is still there this long after a key has survived that key.
constexpr std::chrono::seconds kTimeForReadersToDie{2};

bool is_full(int write_end) {
  pollfd room{write_end, POLLOUT, 0};
  return ::poll(&room, 1, 0) == 0;
}

// Standard error may be the pipe itself.
void tell_of_discarding() {
  constexpr std::string_view kLine =
      "conclave: the command is still running, and its output is discarded; Ctrl-C again closes "
      "its pipe\n";
  const UniqueFd terminal(::open("/dev/tty", O_WRONLY | O_NONBLOCK | O_CLOEXEC));
  [[maybe_unused]] const ssize_t size = ::write(terminal.get(), kLine.data(), kLine.size());
}

}  // namespace

OutputPipes::OutputPipes(pid_t job) : job_(job) {
  std::set<ino_t> known;
  for (const int descriptor : own_descriptors()) {
    struct stat status {};
    if (::fstat(descriptor, &status) == 0 && S_ISFIFO(status.st_mode) &&
        (::fcntl(descriptor, F_GETFL) & O_ACCMODE) == O_WRONLY &&
        known.insert(status.st_ino).second) {
      pipes_.push_back({.write_end = descriptor});
    }
  }
}

void OutputPipes::on_key(bool is_new) {
  if (is_new && has_told_) pipes_.clear();
  readers_stay_at_ = BootClock::now() + kTimeForReadersToDie;
  for (Pipe& pipe : pipes_) {
    if (pipe.read_end.valid()) continue;
    const std::string path = "/proc/self/fd/" + std::to_string(pipe.write_end);
    pipe.read_end = UniqueFd(::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  }
}

void OutputPipes::add_sources(std::vector<pollfd>& sources) const {
  for (const Pipe& pipe : pipes_) {
    if (pipe.is_discarded) sources.push_back({pipe.read_end.get(), POLLIN, 0});
  }
}

bool OutputPipes::attend() {
  const bool is_due = BootClock::now() >= readers_stay_at_;
  bool is_undecided = false;
  for (Pipe& pipe : pipes_) {
    if (!pipe.read_end.valid()) continue;
    // The search for readers is costly, so it waits until the answer is needed.
    if (!pipe.is_discarded && (is_due || is_full(pipe.write_end))) {
      pipe.is_discarded = !may_have_reader(pipe.write_end, job_);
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
