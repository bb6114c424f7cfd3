#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "conclave/base/os/unique_fd.h"
#include "conclave/base/result.h"

#include "tests/support/process.h"

namespace conclave::bench {

// A client program, which is lock-load or a twin, and the servers that it talks to.
struct LockSystem {
  std::string name;  // as the tables call it
  std::vector<std::string> command;
  std::vector<std::uint16_t> ports;  // the leader's first
  std::vector<pid_t> servers;
  std::string lock_name = "load";
};

struct RoundFigures {
  std::string round;  // "lock:16"
  double rate = 0;
  double p50_us = 0;
  double p99_us = 0;
  double client_cpu_us = 0;  // for each turn that counts, as is the next
  double server_cpu_us = 0;
};

// One process of a system's client.
class LoadRun {
 public:
  // Starts it, and returns at once.
  LoadRun(const LockSystem& system, const std::vector<std::string>& rounds, std::int64_t round_ms);

  // Follows the rounds to their end. Errors: the program has failed; the text has its output.
  Result<std::vector<RoundFigures>> finish();

 private:
  // Returns false at the end of the output, or after an interrupt.
  bool read_line(std::string& line);

  const LockSystem& system_;
  test::TempDir folder_;
  UniqueFd output_;
  std::string unread_;
  std::unique_ptr<test::Process> process_;
};

}  // namespace conclave::bench
