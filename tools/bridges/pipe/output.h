#pragma once

#include <cstddef>
#include <deque>
#include <mutex>
#include <string>

#include "conclave/base/os/unique_fd.h"
#include "conclave/pipe/request.h"

namespace conclave::pipe_bridge {

// Writes lines without ever blocking: the thread that sends them also renews the session. What the
// reader does not take yet waits in memory. If the reader has closed its end, lines are dropped.
//
// Threads: any.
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
  // Hold back `copy` events while this is true, or they would pile up and delay the ticks.
  bool is_behind() const { return backlog_bytes() > 0; }
  // Becomes readable when a backlog begins. Call flush() then, and whenever the output is writable.
  int backlog_fd() const { return backlog_began_.get(); }
  void flush();

 private:
  void write_backlog();

  int fd_;
  int former_flags_;
  UniqueFd backlog_began_;
  mutable std::mutex mutex_;
  std::deque<std::string> backlog_;  // under mutex_, as are the next two
  std::size_t written_bytes_ = 0;    // of the first line
  std::size_t backlog_bytes_ = 0;
};

}  // namespace conclave::pipe_bridge
