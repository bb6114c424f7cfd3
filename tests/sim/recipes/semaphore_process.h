#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "conclave/semaphore/permit_machine.h"

#include "tests/sim/recipes/recipe_process.h"
#include "tests/support/semaphore_checker.h"

namespace conclave::sim {

// How the contenders of a run behave.
struct SemaphoreHabits {
  Duration longest_pause = std::chrono::milliseconds(800);
  Duration longest_work = std::chrono::milliseconds(500);  // a few work six times as long
  Duration longest_patience = std::chrono::seconds(4);     // of those that give up
  // If set, few have a zone or an id, so most waiters can be admitted in batches. The host "host-2"
  // then runs release 0.5, whose waiters cannot.
  bool mostly_plain = false;
  bool only_plain = false;  // all have weight 1 and wait until they are admitted
  // If set, the crowd is not mostly plain: most have a zone, an id or both, and hosts share ids.
  bool with_zones_and_ids = false;
  std::uint64_t workers = 0;  // in each process; 0: from 1 to 4
  std::int64_t fewest_cached_holders = 1;
};

// The state that all processes of a run share.
struct SemaphoreSetting {
  ModelServer& server;
  SemaphoreChecker& checker;
  const bool& ending;  // nothing new is begun
  SemaphoreHabits habits{};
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
  semaphore::Demand draw_demand(const Worker& worker);
  std::shared_ptr<session::Claim> make_claim(semaphore::PermitConfig config);
  void on_result(Worker& worker, const Result<void>& result);
  void work(Worker& worker);
  void release(Worker& worker);

  SemaphoreSetting& setting_;
  std::string host_;
  std::vector<std::unique_ptr<Worker>> workers_;
};

}  // namespace conclave::sim
