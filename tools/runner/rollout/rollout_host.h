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
  bool reboots = false;      // true if --reboot is given
  bool resume_only = false;  // true if --resume is given
  int timeout_status = static_cast<int>(ExitStatus::timed_out);
  std::chrono::milliseconds drain_time{0};
  bool has_check = false;              // true if --until is given
  bool has_settle_time = false;        // true if --settle is given
  bool is_id_host_name = false;        // true if no --id is given
  bool is_drain_host_foreign = false;  // true if --drain-host is not an address of this machine
  std::string host_name{};
  // True if the drain covers all addresses of this machine, and not only that of --drain-host.
  bool drains_own_hosts = false;
  bool has_condition = false;  // true if --only-if is given
  bool reboots_if_needed = false;
  std::function<std::vector<std::string>()> containers{};  // lists the machine's containers
  std::string script{};                                    // COMMAND, joined into one string
  std::string check{};                                     // the text of --until
  DrainScope drain_scope{};
  std::chrono::milliseconds stay_time{0};  // how long instances must stay up after the work
  // The machine's addresses. With `drains_own_hosts`, they are in request.drain_aliases instead.
  std::vector<std::string> own_hosts{};
  DrainMachine::ListenersAt listeners_at{};
};

// A state machine that decides each step of one `rollout run` process. Each on_...() method returns
// the next step. The caller carries that step out, and then calls the method that is listed beside
// the step. A `signal` argument is the signal that interrupted the step, or 0.
//
// check_invariants() asserts these invariants, whatever the state file holds:
// - The host is changed only under a permit that the store has granted or confirmed to this
//   process. A drain takes time, so the permit is confirmed again before the command starts.
// - A host that drains starts its command only when it is out of service, and saves the drain
//   first. After the start, only a passed check or the command's "not now" can end the drain.
// - The check follows the command and any reboot, and only the check leads to `put_back`.
// - A result is recorded only when the work is over, and the process exits only with an outcome.
// - If a signal arrives after the command has exited, the process neither requests a permit nor
//   reboots, and leaves all waiting to the next process.
//
//   no saved run ──► acquire ─┬─► drain ─► confirm ─► run_command ─► settle ─► put_back ─► record
//   unfinished run ► confirm ─┘                         └─► exit, if it reboots or is interrupted
//   finished run ──► record ──► acquire ──► recheck ──► acquire
//
// `put_back` runs twice: the second run checks that the instances stay up under load. With
// --drain=false, `drain` only notes which instances are up. If the plan has --recheck, a process
// that has recorded a success continues as for a finished run, but takes no further permit. With
// --only-if, `ask_condition` comes before `acquire`, and again before the work. With
// --reboot-if-needed, `reboot` follows the command's success.
//
// A host that has failed stays drained, and a standing plan (a plan without a version) may have no
// more work for it. After an operator's `retry`, `recheck` and `undo_drain` end that drain.
class RolloutHostMachine {
 public:
  enum class Step : std::uint8_t {
    acquire,         // on_admission(): request a permit with request()
    confirm,         // on_confirmed(): run keeper() with the goal `confirm`
    drain,           // on_drained(): run drainer(), while a keeper keeps the permit
    run_command,     // on_command_end(): run COMMAND, while a keeper keeps the permit
    settle,          // on_settled(): wait for --until or --settle, while keeping the permit
    put_back,        // on_put_back(): run drainer(), while a keeper keeps the permit
    undo_drain,      // on_drain_undone(): run drainer()
    recheck,         // on_rechecked(): run --until once
    record,          // on_recorded(): run keeper() with the goal `record`
    ask_condition,   // on_condition(): run --only-if once
    reboot,          // on_reboot(): reboot if that is needed, while a keeper keeps the permit
    await_shutdown,  // on_shutdown(): see whether the machine is going down
    exit,            // exit with outcome()
  };

  // If the host was renamed during an unfinished run, restores that run's id and machine id in
  // `options`. Returns advice for the user if it is unclear whether the run is this host's, or "".
  static std::string keep_former_name(Disk& disk, RolloutHostOptions& options);
  // Returns the host's saved run. Returns nullopt if there is none, or if the file was cloned from
  // another host's disk. Errors: io, corrupt.
  static Result<std::optional<RolloutRun>> load(Disk& disk, const RolloutHostOptions& options);

  RolloutHostMachine(Host host, RolloutHostOptions options, std::string boot_id);

  Step start(const std::optional<RolloutRun>& saved);
  Step on_admission(const Result<RolloutAdmission>& response, int signal);
  Step on_confirmed(const Result<void>& held, int signal);
  // Call this instead of on_confirmed() if the permit is held and needs_survey() is true. The run
  // releases its permit if another plan forbids the reboot, or if the survey has failed.
  Step on_surveyed(const Result<rollout::GroupSurvey>& survey);
  // Use this instead of on_confirmed() if --timeout passes while must_await() is true.
  Step on_blocked();
  void on_drain_event(const DrainMachine::Fact& event);
  Step on_drained(const Result<void>& drained, int signal, bool lost);
  // `outcome` is the exit status that follows from the command's end alone. `lost` is true if the
  // keeper has found that the permit was revoked. `output` and `warnings` are from COMMAND.
  Step on_command_end(const CommandEnd& end, const Outcome& outcome, bool lost,
                      std::string_view output = {}, const std::vector<std::string>& warnings = {});
  Step on_settled(Settled settled, int signal, bool lost);
  Step on_put_back(const Result<void>& done, int signal, bool lost);
  Step on_drain_undone(const Result<void>& done, int signal);
  // `failure` says why --until or --only-if has failed, and is empty if that command has passed.
  Step on_rechecked(std::string failure, int signal);
  Step on_condition(const std::string& failure, int signal);
  // Use `interrupted` if no reboot was requested, and `begun` if that is unknown.
  enum class Reboot : std::uint8_t { begun, not_needed, failed, interrupted };
  Step on_reboot(Reboot reboot, int signal, bool lost);
  Step on_shutdown(bool is_going_down);
  Step on_recorded(const Result<void>& recorded, int signal);

  // An overdue or failed run resumes without a new admission, although another plan may have begun
  // to repair the machine. The next three methods keep the run from disturbing such a repair.
  //
  // Returns true if the other plans must be read again. They are read if an earlier process got the
  // permit for a standing plan's reboot, because a reboot loses nothing by queueing again.
  bool needs_survey() const;
  // Returns whether the step `confirm` must wait for `other`, a local run under another plan.
  bool must_await(const RolloutRun& other, bool runs_command) const;
  // Returns why a standing plan's step `reboot` must wait for an upgrade, or "" if it need not.
  std::string reboot_obstacle(rollout::GroupSurvey survey) const;

  // Call this with each returned step, before carrying the step out.
  void check_invariants(Step next) const;

  // These methods create a step's operation. This class reads the operation's state after the step.
  std::shared_ptr<rollout::RolloutKeeper> keeper(rollout::RolloutKeeper::Goal goal);
  std::shared_ptr<DrainMachine> drainer(DrainMachine::Goal goal);
  // Returns the operation that keeps the host drained during `run_command` and `settle`, or null.
  std::shared_ptr<DrainMachine> drain_keeper();
  const RolloutRequest& request() const { return options_.request; }
  // Returns whether --timeout still applies. It ends when this process drains or starts the work.
  bool is_timed() const { return !has_worked_ && !has_drained_; }
  // Returns when the step `settle`, which begins now, gives up on --until.
  Instant check_deadline() const;
  // Returns the address to drain, or "" if the host drains nothing. The run must have a permit.
  std::string drain_host() const;
  // Returns why the host has declined to upgrade in this process, or "" if it has not declined.
  const std::string& declined() const { return declined_; }
  // Returns whether the step `recheck` would end a drain that an earlier run has left.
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
  rollout::StoredPlan plan_{};  // the plan at the time when the permit was granted or confirmed
  std::string stop_{};          // why the upgrade should not begin, or "" if it may
  std::shared_ptr<rollout::RolloutKeeper> keeper_{};
  std::shared_ptr<DrainMachine> drainer_{};
  std::int64_t recheck_ticket_ = 0;
  enum class Condition : std::uint8_t { unasked, before_queue, before_work };
  Condition condition_ = Condition::unasked;  // the stage at which --only-if last ran
  std::string declined_{};
  int late_signal_ = 0;          // a signal that arrived after the command had exited, or 0
  bool has_asked_ = false;       // true once this process has requested a permit
  bool was_reinstated_ = false;  // true if this process wrote a lost permit back to the store
  bool is_permit_confirmed_ = false;
  bool has_drained_ = false;
  bool has_spared_all_ = false;  // true if the step `drain` took nothing out of service
  bool was_in_service_ = false;  // the value of run_.may_undo_drain before the command started
  bool has_tried_undo_ = false;
  bool has_checked_left_drain_ = false;
  bool ends_left_drain_ = false;  // true if the current `undo_drain` ends an earlier run's drain
  bool has_put_back_ = false;
  bool has_worked_ = false;
  bool was_lost_ = false;  // true if the permit was lost during the work
  // How the process will exit. Once this is set, the process only records the result, and exits.
  std::optional<Result<Outcome>> outcome_{};
};

}  // namespace conclave::runner
