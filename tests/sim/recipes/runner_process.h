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
#include "conclave/runner/permit/semaphore_host.h"
#include "conclave/semaphore/permit_machine.h"

#include "tests/sim/recipes/model_disk.h"
#include "tests/sim/recipes/simulation.h"
#include "tests/sim/recipes/supervised_process.h"

namespace conclave::sim {

// Names a durable permit across the processes that take it over: its id and the time of admission.
std::string lineage_of(const semaphore::Holder& holder);

// What is true in a run of the simulation, whatever the store says.
struct RunnerSetting {
  Simulation& simulation;
  bool loses_history = false;  // the store may be wiped or restored
  int sessions_lost = 0;
  Instant commands_last_until{};        // none ends by itself before
  std::set<std::string> in_mid_work{};  // lineages whose command has begun and not ended by itself
  std::set<std::string> released{};     // lineages that an operator has released
  std::set<std::string> ended_overdue{};  // lineages that have succeeded after their deadline
  std::map<std::string, Instant> released_at{};  // by id: the last release by an operator
};

class RunnerProcess;

struct RunnerHost {
  std::string machine_id;
  std::string id;
  std::string zone;
  bool pinned = false;
  Duration clock_error{};
  ModelDisk disk{};
  std::map<const RunnerProcess*, std::string> locked_tokens{};

  std::optional<runner::PinnedRun> saved_run() {
    const runner::PinnedRun any{
        .name = "s", .holder = {.id = id, .pin = {machine_id, ""}}, .endpoints = "store"};
    return any.find_on(disk).value();
  }
};

// One `conclave semaphore --durable -- COMMAND`, with its guardian and its command. The shipped
// machines decide each step, from the first session to the exit status; this class carries the
// steps out. Once the faults are over, commands are short and succeed.
class RunnerProcess final : public SupervisedProcess, runner::PermitLock {
 public:
  // `timeout` and `resume_only` are the flags --timeout and --resume.
  RunnerProcess(RunnerSetting& setting, RunnerHost& host, Weather weather,
                std::optional<Duration> timeout, bool resume_only);

  // The command gets the SIGTERM of a shutdown.
  void signal();
  void power_off();

  bool ended() const { return ended_; }
  bool runs_command() const { return schedule_.has_value(); }
  const std::string& lineage() const { return lineage_; }
  RunnerHost& host() const { return host_; }

 private:
  using Step = runner::SemaphoreHostMachine::Step;
  using EndStep = runner::SemaphoreHostMachine::EndStep;

  void attempt(Instant opened_at) override;
  void on_wait_failed(const runner::Outcome& outcome) override;
  void take(Step step);
  void take(EndStep step);
  Instant attempt_deadline() const;
  void lock_id();
  Result<bool> try_lock(const std::string& token) override;
  void unlock() override { host_.locked_tokens.erase(this); }
  void ask_for_permit();
  void run_keeper(runner::PinnedHost::Keeper keeper, std::function<void(Result<void>)> on_end);
  Result<bool> on_keeper_ended(const Result<void>& ended);
  void on_held();
  bool is_lost() const;
  void start_command();
  void guard();
  void terminate_command();
  void end_command(int wait_status, bool by_itself);
  void record();
  void check_exit_status();
  void exit();

  RunnerSetting& setting_;
  Simulation& simulation_;
  RunnerHost& host_;
  const runner::Host ports_;
  const HolderInfo info_;
  runner::SemaphoreHostMachine machine_;
  std::shared_ptr<session::Claim> lock_;
  std::shared_ptr<session::Claim> permit_;
  std::shared_ptr<semaphore::PermitTerms> terms_;
  std::optional<runner::PinnedHost> pinned_;
  std::shared_ptr<void> keeper_;
  Result<void> kept_;  // an error: the permit was revoked while the command ran
  std::optional<KillSchedule> schedule_;
  CommandEnd end_;
  bool has_ended_by_itself_ = false;
  Instant work_ends_at_{};
  std::string lineage_;  // empty: an operator has released the permit before the command began
  Instant asked_at_ = Instant::max();  // for the permit, the last time
  bool queued_ = false;
  bool ended_ = false;
};

}  // namespace conclave::sim
