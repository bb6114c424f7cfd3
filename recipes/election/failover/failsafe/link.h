#pragma once

#include <functional>
#include <memory>
#include <string>

#include "conclave/base/result.h"
#include "conclave/election/failover/failsafe/message.h"
#include "conclave/store/executor.h"

namespace conclave::election {

// The way from a candidate to the others. It may lose, delay, reorder and repeat datagrams.
//
// Threads: the executor's tasks. No call blocks.
class FailsafeLink {
 public:
  virtual ~FailsafeLink() = default;

  // Where the others reach this process. No two processes have the same address at the same time.
  virtual std::string address() const = 0;
  // Random bytes that nobody can guess, and that no other process has.
  virtual std::string seed() const = 0;
  // Calls `receive` in the executor's tasks, also after this object is gone.
  virtual void start(Executor& executor, std::function<void(const std::string& bytes)> receive) = 0;
  virtual void send(const Datagram& datagram) = 0;
};

// Listens for UDP on "HOST:PORT". HOST is looked up once, here, so that an outage of the name
// servers does no harm later; that may block. Errors: invalid_argument: the others could not use
// such an address. io: it is not this machine's, or is in use.
Result<std::unique_ptr<FailsafeLink>> listen_for_failsafe(const std::string& address);

}  // namespace conclave::election
