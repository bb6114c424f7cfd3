#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "conclave/runner/guardian/deadline.h"
#include "conclave/runner/permit/pinned_host.h"
#include "conclave/semaphore/permit_machine.h"

#include "tests/recipes_sim/model_disk.h"
#include "tests/recipes_sim/recipe_process.h"
#include "tests/recipes_sim/simulation.h"

namespace conclave::sim {

// Names a durable permit across the processes that take it over: its id and the time of admission.
std::string lineage_of(const semaphore::Holder& holder);

// What is true in a run of the simulation, whatever the store says.
struct RunnerSetting {
  Simulation& simulation;
  int sessions_lost = 0;
  Instant commands_last_until{};        // none ends by itself before
  std::set<std::string> in_mid_work{};  // lineages whose command has begun and not ended by itself
  std::set<std::string> released{};     // lineages that an operator has released
  std::set<std::string> ended_overdue{};  // lineages that have succeeded after their deadline
};

struct RunnerHost {
  std::string machine_id;
  std::string id;
  std::string zone;
  bool pinned = false;
  Duration clock_error{};
  ModelDisk disk{};

  runner::PinnedRun new_run(const std::string& token) const {
    return {.name = "s", .holder = {.id = id, .pin = {machine_id, token}}, .endpoints = "store"};
  }
  std::optional<runner::PinnedRun> saved_run() { return new_run("").find_on(disk).value(); }
};

// One `conclave semaphore --durable -- COMMAND`, with its guardian and its command. Once the faults
// are over, commands are short and succeed. With --pinned, the shipped PinnedHost decides what
// happens to the permit and the files.
class RunnerProcess final : public RecipeProcess {
 public:
  RunnerProcess(RunnerSetting& setting, RunnerHost& host, Weather weather);

  void start();
  // The command gets the SIGTERM of a shutdown.
  void signal();
  void power_off();

  bool ended() const { return ended_; }
  bool runs_command() const { return schedule_.has_value(); }
  const std::string& lineage() const { return lineage_; }
  RunnerHost& host() const { return host_; }

 private:
  void ask_for_permit();
  void on_permit(const Result<void>& granted);
  void resume(runner::PinnedRun run);
  void run_keeper(runner::PinnedHost::Keeper keeper, std::function<void(Result<void>)> on_end);
  void on_ended(const Result<void>& ended);
  void start_command();
  void guard();
  void terminate_command();
  void end_command(int wait_status, bool by_itself);
  void conclude(bool by_itself);
  void exit();

  RunnerSetting& setting_;
  Simulation& simulation_;
  RunnerHost& host_;
  std::shared_ptr<session::Claim> lock_;
  std::shared_ptr<session::Claim> permit_;
  semaphore::PermitConfig config_;
  std::optional<runner::PinnedHost> pinned_;
  std::shared_ptr<void> keeper_;
  Result<void> kept_;  // an error: the permit was revoked while the command ran
  std::optional<KillSchedule> schedule_;
  CommandEnd end_;
  Instant work_ends_at_{};
  std::string lineage_;  // empty: an operator has released the permit before the command began
  bool queued_ = false;
  bool ended_ = false;
};

}  // namespace conclave::sim
