#pragma once

#include <cstddef>
#include <cstdio>
#include <string>
#include <utility>

#include <sys/ioctl.h>
#include <unistd.h>

#include "conclave/client/settings/variables.h"

namespace conclave::cli {

// A line on standard error that is redrawn in place, such as a progress bar. Nothing is shown
// unless standard error is a terminal that can erase a line, so logs and mails stay clean.
class TerminalLine {
 public:
  // Returns how many characters fit into the line, or 0 if no line can be shown. A background job
  // gets 0, because its line would overwrite what the user is typing.
  std::size_t columns() const {
    constexpr std::size_t kUsualColumns = 80;
    winsize size{};
    if (is_dumb_ || ::ioctl(STDERR_FILENO, TIOCGWINSZ, &size) != 0) return 0;
    const pid_t foreground = ::tcgetpgrp(STDERR_FILENO);
    if (foreground > 0 && foreground != ::getpgrp()) return 0;
    // Leave the last column empty, because some terminals wrap as soon as it is filled.
    return (size.ws_col == 0 ? kUsualColumns : size.ws_col) - 1;
  }

  // Replaces the line, and cuts off what does not fit. `text` must be printable ASCII.
  void show(const std::string& text) {
    const std::size_t room = columns();
    is_shown_ = room > 0;
    if (is_shown_) std::fputs((kErase + text.substr(0, room)).c_str(), stderr);
  }

  // Erases the line. Call this before printing anything else.
  void clear() {
    if (std::exchange(is_shown_, false)) std::fputs(kErase, stderr);
  }

 private:
  static constexpr char kErase[] = "\r\033[K";

  bool is_dumb_ = client::process_variable("TERM") == "dumb";
  bool is_shown_ = false;
};

}  // namespace conclave::cli
