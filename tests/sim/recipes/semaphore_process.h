#pragma once

#include <memory>
#include <string>
#include <vector>

#include "conclave/semaphore/permit_machine.h"

#include "tests/sim/recipes/recipe_process.h"
#include "tests/support/semaphore_checker.h"

namespace conclave::sim {

// The state that all processes of a run share.
struct SemaphoreSetting {
  ModelServer& server;
  SemaphoreChecker& checker;
  const bool& ending;         // nothing new is begun
  bool runs_succeed = false;  // else some fail
};

// One process, and the contenders that share its session. Some of them are jobs with an id of their
// own: a process that takes the place of a crashed one has the same jobs.
class SemaphoreProcess final : public RecipeProcess {
 public:
  SemaphoreProcess(SemaphoreSetting& setting, Weather weather, std::string host);

  void start();
  bool idle() const;
  const std::string& host() const { return host_; }

 private:
  struct Worker {
    std::string id;  // empty: none
    bool durable = false;
    bool busy = false;
    semaphore::PermitConfig config;
    std::shared_ptr<session::Claim> permit;
  };

  void pause_then_act(Worker& worker);
  void act(Worker& worker);
  void on_result(Worker& worker, const Result<void>& result);
  void work(Worker& worker);
  void release(Worker& worker);

  SemaphoreSetting& setting_;
  std::string host_;
  std::vector<std::unique_ptr<Worker>> workers_;
};

}  // namespace conclave::sim
