#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "conclave/runner/permit/command_permit.h"
#include "conclave/runner/permit/limit_fields.h"
#include "conclave/runner/permit/settling.h"
#include "conclave/runner/permit/state_directory.h"
#include "conclave/runner/supervisor/supervisor.h"
#include "conclave/semaphore/semaphore.h"

namespace conclave::runner {

// The flags of `conclave semaphore NAME -- COMMAND`.
struct SemaphoreRunOptions : PermitRunOptions {
  std::string name{};
  std::string label{};
  PermitOptions permit{};
  LimitFields limit{};
  bool pinned = false;
  bool resume_only = false;  // --resume
  std::string endpoints{};   // separated by commas
};

// Why a contender has to wait for its permit: "3 of 3 held, the oldest by web-1:4711 (apt), 12
// min", "1 of 1 held in zone a, …", or "frozen: 2 have failed".
std::string obstacle_text(const SemaphoreState& state, const PermitOptions& asked);
// "waiting for upgrades: 3 of 3 held, the oldest by web-1:4711 (apt), 12 min; you are 2nd"
std::string waiting_text(const std::string& name, const PermitWait& wait,
                         const PermitOptions& asked);

// Gets the permit for the command of `conclave semaphore`.
class PermitAcquirer {
 public:
  // `directory` is null unless the permit is pinned. The arguments must outlive the permit.
  PermitAcquirer(Supervisor& supervisor, const SemaphoreRunOptions& options,
                 StateDirectory* directory);

  std::string what() const;  // "the permit of upgrades"
  // May be called again with a new session.
  Result<std::unique_ptr<CommandPermit>> acquire(Session& session, const WaitTerms& terms);
  // Why the last wait has not succeeded in time; "" if unknown.
  std::string obstacle() const;

 private:
  // One call of acquire().
  struct Attempt {
    Session& session;
    const WaitTerms& terms;
  };
  // What the store and this host have of an earlier process with the same id.
  struct Earlier {
    std::optional<PermitHolder> holder{};  // of a durable permit
    std::optional<PinnedRun> run{};
  };
  enum class Obstacle : std::uint8_t { semaphore, lock, own_process, nothing_to_resume };

  std::string own_name() const;
  PinnedRun new_run(const std::string& token) const;
  Result<SemaphoreState> read_patiently(const Attempt& attempt) const;
  Result<Earlier> find_earlier(const Attempt& attempt) const;
  Result<Lock> lock_id(const Attempt& attempt);
  Result<std::unique_ptr<CommandPermit>> wait_pinned(const Attempt& attempt, Lock lock);
  Result<PinnedRun> lock_run(const Attempt& attempt);
  Result<Permit> wait_in_queue(const Attempt& attempt);
  Result<std::optional<SemaphoreLimit>> agree_on_limit(const Attempt& attempt);
  Result<Permit> request(const Attempt& attempt, const std::optional<SemaphoreLimit>& first_limit);
  Error no_limit() const;

  Supervisor& supervisor_;
  Store& store_;
  const SemaphoreRunOptions& options_;
  const std::string& name_;
  StateDirectory* directory_;
  PermitOptions permit_;
  bool agreed_ = false;
  Obstacle obstacle_ = Obstacle::semaphore;
};

}  // namespace conclave::runner
