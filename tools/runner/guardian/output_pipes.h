#pragma once

#include <vector>

#include <poll.h>
#include <sys/types.h>

#include "conclave/base/clock.h"
#include "conclave/base/os/unique_fd.h"

namespace conclave {

// Lets COMMAND clean up after a keypress has killed the reader of its output, as Ctrl-C kills the
// `tee` that writes a script's log. COMMAND would otherwise die of SIGPIPE at its next `echo`.
//
// After the keypress, this process becomes an extra reader of each pipe that COMMAND has inherited
// for writing. If the other readers exit soon, this process reads and discards COMMAND's output. If
// another reader stays, as a pager does, this process closes the pipe unread, so that COMMAND gets
// SIGPIPE when that reader exits.
//
// A COMMAND that ignores the keypress looks the same as one that is cleaning up. So a message says
// that the output is being discarded, and another keypress then closes the pipes for good.
//
// This class does nothing without /proc, and skips pipes that this user may not open.
class OutputPipes {
 public:
  // `job` is the process group that gets the terminal's signals. `supervisor` belongs to it.
  OutputPipes(pid_t supervisor, pid_t job);

  // Call this at a keypress such as Ctrl-C, before signalling COMMAND. `is_new` is false if the
  // same keypress may already have been reported.
  void on_key(bool is_new);
  // Appends the descriptors that attend() reads from.
  void add_sources(std::vector<pollfd>& sources) const;
  // Drains or closes the pipes. Returns true if it must be called again within about 0.1 s.
  // `listener` is the pid of SharedTerminal's helper process, which is not part of COMMAND, or 0.
  bool attend(pid_t listener);

 private:
  struct Pipe {
    int write_end;
    UniqueFd read_end{};
    bool is_discarded = false;
  };

  static void open(Pipe& pipe);
  static bool has_hidden_reader(Pipe& pipe, pid_t listener);

  pid_t job_;
  std::vector<Pipe> pipes_;
  Instant readers_stay_at_{};
  bool has_told_ = false;
};

}  // namespace conclave
