#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <stop_token>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/lock/mutex.h"
#include "conclave/runner/permit/pinned_run.h"
#include "conclave/runner/supervisor/supervisor.h"
#include "conclave/semaphore/permit.h"

namespace conclave::runner {

// A permit of a semaphore that is held while a command runs.
class CommandPermit {
 public:
  virtual ~CommandPermit() = default;

  // A durable permit may be held although its session is lost.
  virtual bool held() const = 0;
  virtual std::int64_t slot() const = 0;
  virtual Instant valid_until() const = 0;
  virtual std::stop_token lost() const = 0;
  // Conditions that hold as long as the command may continue.
  virtual std::vector<Guard> guards() const = 0;
  virtual std::filesystem::path checkpoint_file() const { return {}; }

  // Call it if the command has not begun, or was ended because the permit or the session is lost.
  // Does not change what an earlier process has stored. Errors: the reason for the loss.
  virtual Result<void> give_up() = 0;
  // Tells the store the result, which must not be a pause, and frees the permit if that says so.
  virtual Result<void> finish(const RunResult& result, const std::stop_token& stop) = 0;
};

// A permit whose command lives no longer than its session. `lock` is given for a durable one.
//
// The store gives a durable permit to every process that names its id, even while an earlier one
// still uses it. So the command of a durable permit also runs under a lock, which the next process
// gets only when the session of the earlier one has ended. The permit itself stays held until this
// process or an operator releases it, even if this process dies.
std::unique_ptr<CommandPermit> permit_with_session(Permit permit, std::optional<Lock> lock);

// A permit whose command goes on whatever happens to the store. Destroying it leaves it held.
//
// Blocks until the store shows the permit of `run`, and then takes over `lock`, the lock of its id.
// Returns null if there is nothing to go on with, because the permit was revoked, or this call has
// only recorded the result of an earlier process. Errors: cancelled; unavailable; io; the store's
// refusals.
Result<std::unique_ptr<CommandPermit>> permit_with_pin(Supervisor& supervisor, Disk& disk,
                                                       const PinnedRun& run, Lock& lock,
                                                       const WaitTerms& terms);

}  // namespace conclave::runner
