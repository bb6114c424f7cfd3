#pragma once

#include <memory>
#include <optional>
#include <string>

#include "conclave/cli/semaphore/command_permit.h"
#include "conclave/cli/turns/turn_wait.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/runner/pin_directory.h"
#include "conclave/semaphore/semaphore.h"

namespace conclave::cli {

// Gets the permit for the command of `conclave semaphore`.
class PermitWaiting {
 public:
  // Checks the flags, and opens the directory of --pinned: call it before guardians are forked.
  static Result<PermitWaiting> prepare(const Arguments& arguments);

  const std::string& name() const { return name_; }
  const PermitOptions& options() const { return options_; }
  std::string what() const;  // "the permit of upgrades"

  // May be called again with a new session. This object must outlive the permit.
  Result<std::unique_ptr<CommandPermit>> wait(Client& client, Session& session,
                                              const WaitTerms& terms);
  // Why the last wait has not succeeded in time; "" if unknown.
  std::string obstacle(Client& client) const;

 private:
  // One call of wait().
  struct Attempt {
    Client& client;
    Session& session;
    const WaitTerms& terms;
  };
  // What the store and this machine have of an earlier process with the same id.
  struct Earlier {
    std::optional<PermitHolder> holder{};  // of a durable permit
    std::optional<runner::PinnedRun> run{};
  };
  enum class Obstacle : std::uint8_t { semaphore, lock, own_process, nothing_to_resume };

  PermitWaiting(const Arguments& arguments, PermitOptions options);

  std::string own_name() const;
  runner::PinnedRun new_run(const std::string& token) const;
  Result<SemaphoreState> read_patiently(const Attempt& attempt) const;
  Result<Earlier> find_earlier(const Attempt& attempt) const;
  Result<Lock> lock_id(const Attempt& attempt);
  Result<std::unique_ptr<CommandPermit>> wait_pinned(const Attempt& attempt, Lock lock);
  Result<runner::PinnedRun> lock_run(const Attempt& attempt);
  Result<Permit> wait_in_queue(const Attempt& attempt);
  Result<std::optional<SemaphoreLimit>> agree_on_limit(const Attempt& attempt);
  Result<Permit> acquire(const Attempt& attempt, const std::optional<SemaphoreLimit>& first_limit);
  Error no_limit() const;

  const Arguments* arguments_;
  std::string name_;
  std::string label_;
  PermitOptions options_;
  std::optional<runner::PinDirectory> pins_;
  bool agreed_ = false;
  Obstacle obstacle_ = Obstacle::semaphore;
};

}  // namespace conclave::cli
