#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "conclave/runner/guardian/deadline.h"
#include "conclave/runner/pin_keeper.h"
#include "conclave/semaphore/permit_machine.h"

#include "tests/recipes_sim/recipe_process.h"
#include "tests/recipes_sim/runner_simulation.h"

namespace conclave::sim {

// Names a durable permit across the processes that take it over: its id and the time of admission.
std::string lineage_of(const semaphore::Holder& holder);

// What is true in a run of the simulation, whatever the store says.
struct RunnerSetting {
  ModelServer& server;
  std::function<void(const std::string&)> fail;
  RunnerTally tally{};
  bool healed = false;                  // commands are short, and succeed
  Instant commands_last_until{};        // none ends by itself before
  std::set<std::string> in_mid_work{};  // lineages whose command has begun and not ended by itself
  std::set<std::string> released{};     // lineages that an operator has released
  std::set<std::string> ended_overdue{};  // lineages that have succeeded after their deadline
};

// A machine with its disk.
struct RunnerHost {
  std::string machine;
  std::string id;
  std::string zone;
  bool pinned = false;
  std::optional<runner::PinnedRun> run{};
  std::optional<std::string> checkpoint{};
};

// One `conclave semaphore --durable -- COMMAND`, with its guardian and its command.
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
  const RunnerHost& host() const { return host_; }

 private:
  void ask_for_permit();
  void on_permit(const Result<void>& granted);
  void keep(runner::PinnedRun run);
  void on_fact(const runner::PinFact& fact);
  void start_command();
  void guard();
  void terminate_command();
  void end_command(int wait_status, bool by_itself);
  void conclude(bool by_itself);
  void exit();

  RunnerSetting& setting_;
  RunnerHost& host_;
  std::shared_ptr<session::Claim> lock_;
  std::shared_ptr<session::Claim> permit_;
  semaphore::PermitConfig config_;
  std::shared_ptr<runner::PinKeeper> keeper_;
  std::optional<KillSchedule> schedule_;
  CommandEnd end_;
  Instant work_ends_at_{};
  std::string lineage_;  // empty: an operator has released the permit before the command began
  bool queued_ = false;
  bool began_ = false;
  bool taken_ = false;
  bool ended_ = false;
};

}  // namespace conclave::sim
