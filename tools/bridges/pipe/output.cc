#include "conclave/pipe/output.h"

#include <cerrno>

#include <fcntl.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "conclave/base/check.h"

namespace conclave::pipe_bridge {

Output::Output(int fd)
    : fd_(fd),
      former_flags_(::fcntl(fd, F_GETFL)),
      backlog_began_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
  CONCLAVE_CHECK(backlog_began_.get() >= 0, "no file descriptor is left at the start");
  ::fcntl(fd_, F_SETFL, former_flags_ | O_NONBLOCK);
}

// A shell may share the descriptor.
Output::~Output() {
  ::fcntl(fd_, F_SETFL, former_flags_);
}

void Output::send(const Json& message) {
  const std::string line = message.dump(-1, ' ', false, Json::error_handler_t::replace);
  const std::lock_guard lock(mutex_);
  const bool had_backlog = !backlog_.empty();
  backlog_.append(line).push_back('\n');
  if (had_backlog) return;
  write_backlog();
  if (!backlog_.empty()) ::eventfd_write(backlog_began_.get(), 1);
}

void Output::warn(const std::string& text) {
  // Warnings can repeat for as long as nobody reads, so they must not pile up.
  constexpr std::size_t kBacklogMaxBytes = std::size_t{1} << 20;
  if (text.empty() || backlog_bytes() > kBacklogMaxBytes) return;
  send({{"event", "warning"}, {"message", text}});
}

std::size_t Output::backlog_bytes() const {
  const std::lock_guard lock(mutex_);
  return backlog_.size();
}

void Output::flush() {
  eventfd_t count = 0;
  ::eventfd_read(backlog_began_.get(), &count);
  const std::lock_guard lock(mutex_);
  write_backlog();
}

void Output::write_backlog() {
  std::size_t done = 0;
  while (done < backlog_.size()) {
    const ssize_t written = ::write(fd_, backlog_.data() + done, backlog_.size() - done);
    if (written < 0 && errno == EINTR) continue;
    if (written < 0 && errno == EAGAIN) break;
    done = written < 0 ? backlog_.size() : done + static_cast<std::size_t>(written);
  }
  backlog_.erase(0, done);
}

}  // namespace conclave::pipe_bridge
