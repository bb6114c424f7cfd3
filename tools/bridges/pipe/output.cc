#include "conclave/pipe/output.h"

#include <cerrno>
#include <string_view>
#include <utility>

#include <fcntl.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "conclave/base/os/resources.h"

namespace conclave::pipe_bridge {

Output::Output(int fd)
    : fd_(fd),
      former_flags_(::fcntl(fd, F_GETFL)),
      backlog_began_(needed_descriptor(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK))) {
  ::fcntl(fd_, F_SETFL, former_flags_ | O_NONBLOCK);
}

// Restores the descriptor's flags, because a shell may share the descriptor.
Output::~Output() {
  ::fcntl(fd_, F_SETFL, former_flags_);
}

std::string Output::line_of(const Json& message) {
  return message.dump(-1, ' ', false, Json::error_handler_t::replace) + '\n';
}

void Output::send_line(std::string line) {
  const std::lock_guard lock(mutex_);
  const bool had_backlog = !backlog_.empty();
  backlog_bytes_ += line.size();
  backlog_.push_back(std::move(line));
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
  return backlog_bytes_;
}

void Output::flush() {
  eventfd_t count = 0;
  ::eventfd_read(backlog_began_.get(), &count);
  const std::lock_guard lock(mutex_);
  write_backlog();
}

void Output::write_backlog() {
  while (!backlog_.empty()) {
    const std::string_view rest = std::string_view(backlog_.front()).substr(written_bytes_);
    const ssize_t written = ::write(fd_, rest.data(), rest.size());
    if (written < 0 && errno == EINTR) continue;
    if (written < 0 && errno == EAGAIN) return;
    const std::size_t done = written < 0 ? rest.size() : static_cast<std::size_t>(written);
    backlog_bytes_ -= done;
    written_bytes_ += done;
    if (done < rest.size()) return;
    backlog_.pop_front();
    written_bytes_ = 0;
  }
}

}  // namespace conclave::pipe_bridge
