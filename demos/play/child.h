#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include <sys/types.h>

#include "conclave/base/os/unique_fd.h"
#include "conclave/base/result.h"
#include "conclave/play/lines.h"

namespace play {

struct Pipe {
  // No child inherits an end, except as one of its Streams. Errors: io.
  static conclave::Result<Pipe> make();
  void read_without_blocking() const;

  conclave::UniqueFd reader;
  conclave::UniqueFd writer;
};

// Descriptors that a child gets as its standard input and output. They remain the caller's.
struct Streams {
  int input = -1;   // -1: the input is empty
  int output = -1;  // -1: the output goes to Child::read_lines()
};

// A child process that is killed when this object is destroyed or this process ends, even by
// SIGKILL.
//
// Threads: start() must be called by a thread that lives as long as the child should: Linux counts
// the death of that thread as the death of the parent.
class Child {
 public:
  // Runs `command` with its standard error in the file `log`. Its standard output is read with
  // read_lines(). Errors: io. If the program cannot be run, the child ends with status 127.
  static conclave::Result<Child> start(std::string name, const std::vector<std::string>& command,
                                       const std::filesystem::path& log, Streams streams = {});

  Child(Child&&) noexcept;
  Child& operator=(Child&&) = delete;
  // Kills it and waits for its end.
  ~Child();

  const std::string& name() const { return name_; }
  int output() const { return output_.get(); }
  // The lines that have arrived since the last call. Does not block.
  std::vector<std::string> read_lines();

  void signal(int number) const;
  // Kills it and waits for its end. What it has printed can still be read.
  void kill();
  // Sends SIGSTOP, and returns when the process has stopped.
  void pause();
  // False once the process has ended.
  bool is_running();
  // Valid once the process has ended. If a signal killed it: 128 plus the signal's number.
  int exit_status() const { return exit_status_; }

 private:
  Child(std::string name, pid_t pid, conclave::UniqueFd output)
      : name_(std::move(name)), pid_(pid), output_(std::move(output)) {}

  // Collects the exit status with waitpid(). Returns false if the process has not ended.
  bool reap(int options);

  std::string name_;
  pid_t pid_;  // 0: ended and waited for, or moved away
  int exit_status_ = 0;
  conclave::UniqueFd output_;
  LineBuffer lines_;
};

}  // namespace play
