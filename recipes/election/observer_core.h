#pragma once

#include <cstdint>
#include <deque>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/base/os/condition_variable.h"
#include "conclave/base/result.h"
#include "conclave/election/observer_machine.h"
#include "conclave/machine/driver.h"
#include "conclave/store/store.h"

namespace conclave::election {

// Runs an ObserverMachine, and queues the changes until a thread fetches them. It pauses the
// machine while 1,000 changes wait.
class ObserverCore final : public machine::Driver<ObserverCore> {
 public:
  ObserverCore(Store& store, std::string name, std::int64_t after);

  // From the executor's tasks.
  void start();
  using Driver::stop;

  // From any thread but the executor's, one at a time.
  Result<LeaderChange> next(const std::stop_token& stop, std::optional<Instant> deadline);

 private:
  friend Driver;
  ObserverMachine& machine() { return machine_; }
  void report(Changed changed);
  void report(ObserverFailed failed);

  ObserverMachine machine_;

  std::mutex mutex_;
  StoppableConditionVariable arrived_;
  std::deque<LeaderChange> changes_;  // under mutex_
  bool full_ = false;                 // under mutex_
  std::optional<Error> error_;        // under mutex_
};

}  // namespace conclave::election
