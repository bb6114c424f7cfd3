#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include <sys/socket.h>

#include "conclave/base/os/unique_fd.h"

namespace conclave::election {

struct CandidateConfig;

// Calls bind() or connect() on a new Unix socket, and returns an invalid fd on failure. The name is
// in the abstract namespace, so it vanishes with its process and needs no directory. Names must
// stay the same across releases.
UniqueFd local_socket(const std::string& purpose, const std::string& identity,
                      int (*call)(int, const sockaddr*, socklen_t));

// Shows that a candidate's process is alive, by keeping a Unix socket bound whose name has its pid.
// Only processes in the same network namespace can see it.
class RunningMark {
 public:
  // `election` is the full name, which begins with the client's namespace.
  RunningMark(const std::string& election, const std::string& value);

  // False if the socket could not be bound. Other processes then cannot see that this process runs.
  bool is_visible() const { return socket_.valid(); }
  // Whether the process `pid`, an earlier run of this candidate, has exited. False if in doubt.
  bool is_absent(std::int64_t pid) const;

 private:
  std::string candidate_;
  int slot_ = 0;
  UniqueFd socket_;
};

// Lets a restarted candidate check that its previous process on this host has exited, so that it
// need not wait for that process's lease to expire. `config` keeps `mark` alive.
void recognize_predecessors(CandidateConfig& config, std::shared_ptr<const RunningMark> mark);

}  // namespace conclave::election
