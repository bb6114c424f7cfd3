#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include <sys/socket.h>

#include "conclave/base/os/unique_fd.h"

// How the processes of one candidate find each other on a host.
namespace conclave::election {

struct CandidateConfig;

// Calls bind() or connect() on a new socket, which is invalid if that fails. The name is abstract,
// so it ends with its process and needs no directory. It stays the same from one release to the
// next.
UniqueFd local_socket(const std::string& purpose, const std::string& identity,
                      int (*call)(int, const sockaddr*, socklen_t));

// While it exists, it shows the other processes in this network namespace that a process of this
// candidate is running.
class RunningMark {
 public:
  RunningMark(const std::string& election, const std::string& value);

  // False if the system has refused the socket, so that others would overlook this process.
  bool is_visible() const { return socket_.valid(); }
  // Whether no other process with this id has such a mark now. In doubt it returns false.
  bool is_absent(std::int64_t pid) const;

 private:
  std::string candidate_;
  int slot_ = 0;
  UniqueFd socket_;
};

// Sets `runs_on` and `is_gone`, with which a candidate need not wait for the lease of its earlier
// process. `config` keeps the mark.
void recognize_predecessors(CandidateConfig& config, std::shared_ptr<const RunningMark> mark);

}  // namespace conclave::election
