#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/rollout/permit/rollout_keeper.h"
#include "conclave/rollout/rollout.h"
#include "conclave/rollout/rules/groups.h"
#include "conclave/runner/permit/host.h"
#include "conclave/runner/rollout/drain_machine.h"
#include "conclave/runner/rollout/rollout_run.h"

namespace conclave::runner {

struct RolloutHostOptions {
  std::string rollout{};
  RolloutRequest request{};
  bool reboots = false;      // --reboot
  bool resume_only = false;  // --resume
  int timeout_status = static_cast<int>(ExitStatus::timed_out);
  std::chrono::milliseconds drain_time{0};
  bool has_check = false;              // --until
  bool has_settle_time = false;        // --settle
  bool is_id_host_name = false;        // there is no --id
  bool is_drain_host_foreign = false;  // this machine has no such address
  std::string host_name{};
  bool drains_own_hosts = false;  // neither --drain=false nor --drain-host alone
  bool has_condition = false;     // --only-if
  bool reboots_if_needed = false;
  std::function<std::vector<std::string>()> containers{};  // see own_containers()
  std::string script{};                                    // COMMAND, as one text
  std::string check{};                                     // the text of --until
  DrainScope drain_scope{};
  std::chrono::milliseconds stay_time{0};  // see DrainMachine::Config
  std::vector<std::string> own_hosts{};    // own_hosts(), unless the request has them
};

// Decides what one process of `rollout run` does, from its start to its exit status. Pure. Each
// input returns the next step, and the caller reports the end of that step by the input beside it.
// A `signal` is the one that has interrupted the step, or 0.
//
// Invariants, which check_invariants() asserts whatever the state file holds:
// - The host is changed only under a permit that the store has granted or confirmed to this
//   process. A drain takes time, so the command needs a confirmation after it.
// - A host that drains starts its command only when it is out of service. Its run notes the drain
//   beforehand. Once the command has started, only a check or its "not now" can end that drain.
// - The check follows the command and any reboot, and only the check leads to `put_back`.
// - A result is recorded only when the work is over, and the process exits only with an outcome.
// - After a signal that came when the command had exited, the process neither asks for a permit
//   nor reboots, and leaves every wait to the next process.
//
//   no saved run ──► acquire ─┬─► drain ─► confirm ─► run_command ─► settle ─► put_back ─► record
//   unfinished run ► confirm ─┘                         └─► exit, if it reboots or is interrupted
//   finished run ──► record ──► acquire ──► recheck ──► acquire
//
// `put_back` comes twice: the second time, it awaits the instances that the first has put back.
// With --drain=false, `drain` only notes the instances that are up. Under a plan with --recheck, a
// process that has recorded a success goes on as for a finished run, but takes no other permit.
// With --only-if, `ask_condition` comes before `acquire`, and again before the work. With
// --reboot-if-needed, `reboot` follows the command's success.
//
// A standing plan may have no more work for a host that has failed and stays drained. So once an
// operator has used `retry`, `record` leads to `recheck`, and from there to `undo_drain`.
class RolloutHostMachine {
 public:
  enum class Step : std::uint8_t {
    acquire,         // on_admission(): ask with request()
    confirm,         // on_confirmed(): run a keeper with that goal
    drain,           // on_drained(): run drainer(), while a keeper keeps the permit
    run_command,     // on_command_end(), while a keeper keeps the permit
    settle,          // on_settled(): --until or --settle, while a keeper keeps the permit
    put_back,        // on_put_back(): run drainer(), while a keeper keeps the permit
    undo_drain,      // on_drain_undone(): run drainer()
    recheck,         // on_rechecked(): run --until once
    record,          // on_recorded(): run a keeper with that goal
    ask_condition,   // on_condition(): run --only-if once
    reboot,          // on_reboot(): reboot if that is needed, while a keeper keeps the permit
    await_shutdown,  // on_shutdown(): see whether the machine is going down
    exit,            // outcome() says how
  };

  // If the host's name has changed during a run that is not over, gives `options` the names under
  // which that run began. Returns a line for people if only the user can decide that.
  static std::string keep_former_name(Disk& disk, RolloutHostOptions& options);
  // The run that this host has saved; nullopt also if it came with a copy of another host's disk.
  // Errors: io, corrupt.
  static Result<std::optional<RolloutRun>> load(Disk& disk, const RolloutHostOptions& options);

  RolloutHostMachine(Host host, RolloutHostOptions options, std::string boot_id);

  Step start(const std::optional<RolloutRun>& saved);
  Step on_admission(const Result<RolloutAdmission>& answer, int signal);
  Step on_confirmed(const Result<void>& held, int signal);
  // Use this instead of on_confirmed() if the permit is held and needs_survey(). If another plan
  // would refuse the reboot now, or the survey has failed, the run gives its permit back.
  Step on_surveyed(const Result<rollout::GroupSurvey>& survey);
  // Use this instead of on_confirmed() if the time is over while must_await() holds.
  Step on_blocked();
  // For each fact of a drainer.
  void on_drain_fact(const DrainMachine::Fact& fact);
  Step on_drained(const Result<void>& drained, int signal, bool lost);
  // `outcome` is what the command's end alone would make of this process. `lost`: the keeper has
  // found the permit revoked.
  Step on_command_end(const CommandEnd& end, const Outcome& outcome, bool lost);
  Step on_settled(Settled settled, int signal, bool lost);
  Step on_put_back(const Result<void>& done, int signal, bool lost);
  Step on_drain_undone(const Result<void>& done, int signal);
  // `failure` is empty if the check has passed.
  Step on_rechecked(std::string failure, int signal);
  Step on_condition(const std::string& failure, int signal);
  enum class Reboot : std::uint8_t { begun, not_needed, failed, interrupted };
  Step on_reboot(Reboot reboot, int signal, bool lost);
  Step on_shutdown(bool is_going_down);
  Step on_recorded(const Result<void>& recorded, int signal);

  // A run that was overdue or had failed goes on without a new admission, although another plan may
  // have begun a repair meanwhile. The next three functions keep it out of that repair.
  //
  // Whether the run is a routine reboot that an earlier process was admitted for. It loses nothing
  // by asking again.
  bool needs_survey() const;
  // Whether the step `confirm` has to wait for `other`, this machine's run under another plan.
  bool must_await(const RolloutRun& other, bool runs_command) const;
  // Why a standing plan's step `reboot` has to wait for an upgrade. Empty: it need not.
  std::string reboot_obstacle(rollout::GroupSurvey survey) const;

  // Call it with each step that an input has returned, before taking that step.
  void check_invariants(Step next) const;

  // The machine looks at the latest keeper and drainer when their step has ended.
  std::shared_ptr<rollout::RolloutKeeper> keeper(rollout::RolloutKeeper::Goal goal);
  std::shared_ptr<DrainMachine> drainer(DrainMachine::Goal goal);
  // Runs beside the steps `run_command` and `settle`. Null if this process has drained nothing.
  std::shared_ptr<DrainMachine> drain_keeper();
  const RolloutRequest& request() const { return options_.request; }
  // Whether --timeout ends the step. It ends no wait after this process has changed something.
  bool is_timed() const { return !has_worked_ && !has_drained_; }
  // Empty: the host drains nothing. The run must have a permit.
  std::string drain_host() const;
  // Why the host has declined its turn in this process. Empty: it has not.
  const std::string& declined() const { return declined_; }
  // Whether the step `recheck` would end a drain that an earlier run has left.
  bool rechecks_left_drain() const { return recheck_ticket_ == 0; }
  bool has_asked() const { return has_asked_; }
  const RolloutRun& run() const { return run_; }
  const PermitFiles& files() const { return files_; }
  const std::string& what() const { return what_; }
  const Result<Outcome>& outcome() const { return outcome_.value(); }

 private:
  Boot boot() const;
  bool will_reboot() const;
  std::string standing_obstacle(const rollout::GroupSurvey& survey) const;
  rollout::SavedPermit permit() const { return rollout::SavedPermit::decode(run_.permit).value(); }
  std::string why_not_to_begin(bool has_checkpoint) const;
  bool may_owe_recheck() const;
  bool has_left_drain() const;
  bool has_to_put_back() const { return !drain_host().empty() || !run_.awaited.empty(); }
  Result<bool> has_checkpoint() const;
  void save_or_warn();
  void tell_of_drain();

  Step begin(const RolloutPermit& given, int signal);
  Step work();
  Step give_back(const std::string& why);
  Step end_work(bool lost);
  Step keep_left_drain(const std::string& why);
  Step postpone(std::string why);
  Step record();
  void note_recorded(bool is_held);
  Step acquire();
  Step exit(Result<Outcome> outcome);

  Host ports_;
  RolloutHostOptions options_;
  std::string boot_id_;
  std::string what_;
  PermitFiles files_;
  RolloutRun run_{};
  rollout::StoredPlan plan_{};  // as the store had it when it gave or confirmed the permit
  std::string stop_{};          // RolloutKeeper::stop() at the same time
  std::shared_ptr<rollout::RolloutKeeper> keeper_{};
  std::shared_ptr<DrainMachine> drainer_{};
  std::int64_t recheck_ticket_ = 0;
  enum class Condition : std::uint8_t { unasked, before_queue, before_work };
  Condition condition_ = Condition::unasked;  // when it was last asked
  std::string declined_{};
  int late_signal_ = 0;          // has come after the command's exit
  bool has_asked_ = false;       // for a permit
  bool was_reinstated_ = false;  // the store had lost the permit when this process started
  bool is_permit_confirmed_ = false;
  bool has_drained_ = false;
  bool has_spared_all_ = false;  // that step has taken nothing out of service
  bool was_in_service_ = false;  // RolloutRun::may_undo_drain before the command started
  bool has_tried_undo_ = false;
  bool has_checked_left_drain_ = false;
  bool ends_left_drain_ = false;  // in the present step `undo_drain`
  bool has_put_back_ = false;
  bool has_worked_ = false;
  bool was_lost_ = false;  // during the work
  // Once it is set, the process exits after it has recorded the result.
  std::optional<Result<Outcome>> outcome_{};
};

}  // namespace conclave::runner
