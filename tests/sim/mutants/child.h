#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include <sys/types.h>

#include "planted_bugs.h"

namespace conclave::mutants {

// Runs the checks for one bug in a child process, since a check may end it.
class Child {
 public:
  struct Outcome {
    bool found = false;
    std::string by;       // the check
    std::string message;  // the first failure message
    double seconds = 0;
  };

  // If `bug` is null, the core runs as it is.
  Child(const planted::Bug* bug, std::uint64_t sim_seeds);
  Child(const Child&) = delete;
  Child& operator=(const Child&) = delete;
  ~Child();

  // The descriptor to poll before read_some().
  int output() const { return output_; }
  // Returns false at the end of the output.
  bool read_some();
  // Waits for the end of the process.
  Outcome outcome();

 private:
  pid_t pid_ = -1;
  int output_ = -1;
  std::string text_;
  std::chrono::steady_clock::time_point began_ = std::chrono::steady_clock::now();
};

}  // namespace conclave::mutants
