#pragma once

#include <vector>

#include <poll.h>
#include <sys/types.h>

#include "conclave/base/clock.h"
#include "conclave/base/os/unique_fd.h"

namespace conclave {

// Lets COMMAND clean up after a key has killed the reader of its output, as Ctrl-C kills the `tee`
// of a script's log. COMMAND would otherwise die of SIGPIPE at its next `echo`.
//
// After the key, this process opens each pipe that COMMAND has inherited for writing, as a further
// reader. If the other readers go away soon, it reads and discards what COMMAND writes. If one
// stays, as a pager does, this process closes the pipe unread, so that COMMAND gets its SIGPIPE
// when that reader leaves.
//
// A COMMAND that goes on with its work looks the same as one that cleans up. So a message says that
// the output is discarded, and a key after that message closes the pipes for good.
//
// Does nothing without /proc, or for a pipe that this user may not open.
class OutputPipes {
 public:
  // `job`: the process group that gets the keys. `supervisor` is a member of it.
  OutputPipes(pid_t supervisor, pid_t job);

  // Call this before COMMAND is told of the key. One key may be reported again, as after a drain.
  void on_key(bool is_new);
  // Appends the descriptors that attend() reads from.
  void add_sources(std::vector<pollfd>& sources) const;
  // Does what is due. True: it must be called again within a tenth of a second or so.
  // `listener`: a descendant that is no part of COMMAND, or 0.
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
