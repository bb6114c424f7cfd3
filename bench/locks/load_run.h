#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "conclave/base/os/unique_fd.h"
#include "conclave/base/result.h"

#include "tests/support/process.h"

namespace conclave::bench {

// What has been counted so far. In zones, that is what was delayed.
struct Traffic {
  double syncs = 0;
  double messages = 0;
};

// The running servers of one system.
struct LockServers {
  std::vector<std::uint16_t> ports;  // the leader's first
  std::vector<pid_t> pids;
  // In zones: the same ports, as a client in another zone reaches them.
  std::vector<std::uint16_t> distant_ports{};
  std::function<Traffic()> traffic{};
};

// A client program, which is lock-load, task-load or a twin, and the servers that it talks to.
struct LockSystem {
  std::string name;  // as the tables call it
  std::vector<std::string> command;
  LockServers servers;
  std::string lock_name = "load";
  // In zones, the library gets all members, the distant ones first. A peer gets only the member
  // beside it, which is the best that its user could choose.
  bool gets_all_members = false;
};

// The program gets a round without the '@' and what follows, which tells its runs from others'.
// A round with this ending has its first client beside a follower, not beside the Raft leader.
inline constexpr char kBesideFollower[] = "@follower";

// The ENDPOINTS that the program gets for this round.
std::string endpoints_for(const LockSystem& system, const std::string& round);

struct RoundFigures {
  double rate = 0;
  double p50_us = 0;
  double p99_us = 0;
  double client_cpu_us = 0;  // for each turn that counts, as are the next
  double server_cpu_us = 0;
  Traffic traffic{};
  std::string line{};  // as the program has printed it
};

// Takes a line such as "lock:2 counted=812 rate=811.9 …". Returns 0 if it lacks that figure.
double figure_of(const std::string& line, const std::string& name);

// One process of a system's client. It runs one round after another and is idle between them, so
// that the systems can take turns, and Java stays warm.
class LoadRun {
 public:
  // Starts it, and returns at once.
  LoadRun(LockSystem system, std::int64_t round_ms);

  // Returns at once. finish() must follow.
  void begin(const std::string& round);
  // Errors: the program has failed; the text has its output.
  Result<RoundFigures> finish();
  Result<RoundFigures> run(const std::string& round);

 private:
  // Returns false at the end of the output, or after an interrupt.
  bool read_line(std::string& line);

  const LockSystem system_;
  test::TempDir folder_;
  UniqueFd input_;
  UniqueFd output_;
  std::string unread_;
  std::unique_ptr<test::Process> process_;
};

}  // namespace conclave::bench
