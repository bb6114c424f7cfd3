#pragma once

#include <functional>
#include <optional>
#include <string>

#include "conclave/runner/run_end.h"
#include "conclave/runner/supervisor/wait_machine.h"

#include "tests/sim/recipes/recipe_process.h"

namespace conclave::sim {

// A process that waits for its turn as the supervisor does. The shipped WaitMachine decides when it
// opens a session and when it queues, and run_end.h decides the exit status of a failed wait.
class SupervisedProcess : public RecipeProcess {
 public:
  SupervisedProcess(ModelServer& server, Weather weather, int& sessions_lost, std::string what,
                    Duration ttl, std::optional<Duration> timeout);

  // Opens a session for the first attempt, or for the next one.
  void start();

 protected:
  // Queues with `session_`. If that fails, it calls on_no_turn().
  virtual void attempt(Instant opened_at) = 0;
  virtual void on_wait_failed(const runner::Outcome& outcome) = 0;

  void on_no_turn(const Error& error);
  // Calls `then` after `length`, or with an error at the wait's deadline.
  void pause(Duration length, const std::function<void(const Result<void>&)>& then);

  const std::string what_;
  runner::WaitMachine wait_;

 private:
  void try_again(const runner::WaitMachine::Step& step);
};

}  // namespace conclave::sim
