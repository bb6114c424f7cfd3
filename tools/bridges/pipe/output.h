#pragma once

#include <cstddef>
#include <deque>
#include <mutex>
#include <string>

#include "conclave/base/os/unique_fd.h"
#include "conclave/pipe/request.h"

namespace conclave::pipe_bridge {

// Writes lines to the program without blocking, because the sending thread also renews the session.
// Lines that the program has not read yet are buffered in memory. If the program has closed the
// pipe, lines are dropped. The class is thread-safe.
class Output {
 public:
  explicit Output(int fd);
  Output(const Output&) = delete;
  Output& operator=(const Output&) = delete;
  ~Output();

  static std::string line_of(const Json& message);
  void send(const Json& message) { send_line(line_of(message)); }
  void send_line(std::string line);
  void warn(const std::string& text);

  std::size_t backlog_bytes() const;
  // Returns true if the program has yet to read buffered lines. Do not send `copy` events then,
  // because they would pile up and delay the `tick` events.
  bool is_behind() const { return backlog_bytes() > 0; }
  // Returns a descriptor that becomes readable when lines start to be buffered. From then on, call
  // flush() whenever the output is writable.
  int backlog_fd() const { return backlog_began_.get(); }
  void flush();

 private:
  void write_backlog();

  int fd_;
  int former_flags_;
  UniqueFd backlog_began_;
  mutable std::mutex mutex_;
  std::deque<std::string> backlog_;  // the buffered lines; mutex_ guards them and both counts below
  std::size_t written_bytes_ = 0;    // how many bytes of the first buffered line have been written
  std::size_t backlog_bytes_ = 0;
};

}  // namespace conclave::pipe_bridge
