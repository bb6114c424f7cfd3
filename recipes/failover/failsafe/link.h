#pragma once

#include <functional>
#include <memory>
#include <string>

#include "conclave/base/result.h"
#include "conclave/failover/failsafe/message.h"
#include "conclave/store/executor.h"

namespace conclave::election {

// Carries failsafe messages between candidates. It may lose, delay, reorder and repeat datagrams.
//
// Threads: call every method on the executor. No call blocks.
class FailsafeLink {
 public:
  virtual ~FailsafeLink() = default;

  // Where the others reach this process. No two processes have the same address at the same time.
  virtual std::string address() const = 0;
  // Random bytes that nobody can guess, and that no other process has.
  virtual std::string seed() const = 0;
  // Calls `receive` on the executor, possibly even after this object is destroyed.
  virtual void start(Executor& executor, std::function<void(const std::string& bytes)> receive) = 0;
  virtual void send(const Datagram& datagram) = 0;
};

// Listens for UDP on "HOST:PORT". HOST is resolved once, in this call, which may block; a later DNS
// outage does no harm. Fails with invalid_argument if other candidates could not use the address,
// and with Errc::io if it cannot be resolved, is in use, or does not belong to this host.
Result<std::unique_ptr<FailsafeLink>> listen_for_failsafe(const std::string& address);

}  // namespace conclave::election
