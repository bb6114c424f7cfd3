#include "conclave/runner/rollout/rollout_policy.h"

#include <algorithm>
#include <chrono>
#include <csignal>
#include <functional>
#include <memory>
#include <set>
#include <stop_token>
#include <thread>
#include <utility>
#include <variant>

#include <sys/wait.h>
#include <unistd.h>

#include "conclave/base/os/file.h"
#include "conclave/base/os/host_identity.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/text.h"
#include "conclave/registry/host_match.h"
#include "conclave/rollout/permit/acquire_machine.h"
#include "conclave/rollout/rules/other_plans.h"
#include "conclave/rollout/stored/host_reports.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/runner/guardian/process_tree.h"
#include "conclave/runner/health/address_check.h"
#include "conclave/runner/permit/background_keeper.h"
#include "conclave/runner/permit/checkpoint.h"
#include "conclave/runner/permit/state_directory.h"
#include "conclave/runner/rollout/group_survey.h"
#include "conclave/runner/rollout/own_address.h"
#include "conclave/runner/supervisor/retry.h"
#include "conclave/runner/tasks/error_pipe.h"
#include "conclave/session/store_calls.h"

namespace conclave::runner {
namespace {

constexpr std::chrono::minutes kShellLineMax(1);

// Succeeds while the machine is going down.
constexpr const char* kIsStoppingLine =
    R"sh(test "$(systemctl is-system-running 2>/dev/null)" = stopping)sh";

constexpr int kNoRebootNeededStatus = 3;

constexpr const char* kRebootIfNeededLine =
#include "reboot_if_needed.inc"
    ;

// The helper shell commands and pipes of a run. Each is created only if the run may need it.
struct RolloutLines {
  std::optional<GuardedCommand> condition{};
  std::optional<GuardedCommand> reboot{};
  std::optional<GuardedCommand> is_stopping{};
  ReportFile report{};
  ErrorPipe errors{};
  UniqueFd heir{};  // see ErrorPipe::fork_heir()

  // Forks, like Settling::prepare().
  Result<void> prepare(const RolloutRunOptions& options) {
    for (const auto& [command, line] :
         {std::pair(&condition, options.only_if.c_str()),
          {&reboot, options.host.reboots_if_needed ? kRebootIfNeededLine : ""},
          {&is_stopping, options.host.reboots ? kIsStoppingLine : ""}}) {
      if (*line == '\0') continue;
      auto prepared = prepare_repeated({"/bin/sh", "-c", line}, options.supervisor.command_line);
      if (!prepared) return prepared.error();
      command->emplace(std::move(*prepared));
    }
    return {};
  }

  // Captures the command's stderr in `errors`, unless stderr is a terminal.
  Result<void> fork_guardian(Supervisor& supervisor) {
    if (::isatty(STDERR_FILENO) != 0) return supervisor.fork_guardian();
    Result<ErrorPipe> pipe = ErrorPipe::open();
    Result<UniqueFd> forked = pipe.and_then(&ErrorPipe::fork_heir);
    if (!forked) return forked.error();
    heir = *std::move(forked);
    errors.read_end = std::move(pipe->read_end);
    return supervisor.fork_guardian([end = pipe->write_end.get()](auto& /*command*/) {
      // If both streams go to one log, their lines must stay in order.
      const std::string log = file_of(::getpid(), STDERR_FILENO);
      if (!log.empty() && log == file_of(::getpid(), STDOUT_FILENO)) ::dup2(end, STDOUT_FILENO);
      ::dup2(end, STDERR_FILENO);
    });
  }
};

// Returns the exit status, or -1 if the shell command did not exit by itself.
int status_of_line(std::optional<GuardedCommand>& line, const Variables& environment,
                   const std::stop_token& stop) {
  if (!line) return -1;
  const Instant deadline = BootClock::now() + kShellLineMax;
  const CommandEnd end = run_once(*line, environment, stop, deadline);
  const bool has_ended = end.started && !stop.stop_requested() && BootClock::now() < deadline;
  return has_ended && WIFEXITED(end.wait_status) ? WEXITSTATUS(end.wait_status) : -1;
}

struct LocalRun {
  RolloutRun run;
  rollout::Holder permit;
  bool runs_command = false;
};

// Returns the other rollouts' runs in this host's state directory. Omits `known_plans`, and the
// rollouts whose commands started this process.
std::vector<LocalRun> local_runs(const RolloutRunOptions& options,
                                 const std::vector<std::string>& known_plans = {}) {
  std::vector<LocalRun> runs;
  std::set<std::string> known = enclosing_rollouts(options.key_namespace);
  known.insert(known_plans.begin(), known_plans.end());
  known.insert(options.host.rollout);
  Result<StateDirectory> directory =
      StateDirectory::open(options.state_directory, options.key_namespace);
  if (!directory) return runs;
  const Result<std::vector<std::string>> names = directory->list();
  for (const std::string& name : names ? *names : std::vector<std::string>()) {
    if (!name.starts_with(RolloutRun::kFilePrefix) || !name.ends_with(".run")) continue;
    const PermitFiles files(*directory, name.substr(0, name.rfind('.')));
    const Result<std::optional<RolloutRun>> loaded = files.load<RolloutRun>();
    const std::optional<RolloutRun> run = loaded ? *loaded : std::nullopt;
    if (!run || run->phase > RolloutRun::Phase::rebooting || run->starts == 0) continue;
    rollout::Holder permit = rollout::SavedPermit::decode(run->permit).value().holder;
    const auto is_its = [&](const std::string& plan) {
      return RolloutRun::files(*directory, plan, permit.id).run_name() == name;
    };
    if (permit.machine != options.host.request.machine || std::ranges::any_of(known, is_its))
      continue;
    const bool runs_command = run->phase == RolloutRun::Phase::working &&
                              !directory->try_lock(files.stem()).value_or(true);
    runs.push_back({*run, std::move(permit), runs_command});
  }
  return runs;
}

// Corrects the survey with local knowledge: removes the run that started this process, and adds
// runs of rollouts that the user may not read.
void add_local_runs(const RolloutRunOptions& options, rollout::GroupSurvey& survey) {
  for (const std::string& outer : enclosing_rollouts(options.key_namespace)) {
    std::erase_if(survey.own_runs, [&](const auto& run) { return run.permit.rollout == outer; });
  }
  for (const LocalRun& other : local_runs(options, survey.other_plans)) {
    if (other.runs_command) survey.own_runs.push_back({other.permit, {rollout::kWorkingActivity}});
  }
}

class RolloutPolicy {
 public:
  RolloutPolicy(Supervisor& supervisor, const RolloutRunOptions& options, Disk& disk,
                Settling& settling, RolloutLines& lines, std::string boot_id)
      : supervisor_(supervisor),
        options_(options),
        settling_(settling),
        lines_(lines),
        store_(supervisor.client()),
        rollout_(store_, options.host.rollout),
        boot_id_(std::move(boot_id)),
        reporter_(store_, options.host.rollout, options.host.request.id,
                  options.host.reboots ? boot_id_ : ""),
        decider_({disk, store_.executor(), [this](const std::string& text) { tell(text); }, remark},
                 options.host, boot_id_) {
    if (const auto timeout = options.supervisor.timeout) deadline_ = BootClock::now() + *timeout;
  }

  Result<Outcome> run(const std::optional<RolloutRun>& saved) {
    const std::jthread check_ins = keep_checking_in();
    for (Step step = decider_.start(saved); step != Step::exit;) step = take(step);
    // A run with --resume only releases a permit, and never requests a new one.
    if (!decider_.declined().empty() && !options_.host.resume_only) {
      reporter_.report_postponed(decider_.declined());
    }
    if (decider_.run().phase == RolloutRun::Phase::rebooting) {
      report(rollout::kRebootingActivity, "it waits for a reboot");
    }
    return decider_.outcome();
  }

 private:
  using Step = RolloutHostMachine::Step;
  using Goal = rollout::RolloutKeeper::Goal;
  using DrainGoal = DrainMachine::Goal;

  // Checks in periodically, because the host's systemd timer starts no new run while this process
  // lives. The last check-in happens when the returned thread is destroyed.
  std::jthread keep_checking_in() const {
    if (options_.every.count() == 0) return {};
    return std::jthread([this](const std::stop_token& stop) {
      constexpr Duration kTimeout = std::chrono::seconds(1);
      const auto check_in = [&] {
        static_cast<void>(reporter_.check_in(options_.every, kTimeout));
      };
      check_in();
      while (sleep_for(std::max<Duration>(options_.every / 2, kTimeout), stop)) check_in();
      check_in();
    });
  }

  Step take(Step step) {
    decider_.check_invariants(step);
    if (step != Step::drain && step != Step::run_command && step != Step::put_back) keeper_.reset();
    switch (step) {
      case Step::acquire:
        return acquire();
      case Step::confirm:
        return reach(Goal::confirm);
      case Step::drain:
        if (!decider_.drain_host().empty()) report("draining", "it is being drained");
        return change_drain(DrainGoal::drain);
      case Step::run_command:
        return run_command();
      case Step::settle: {
        if (!options_.until.empty())
          report(rollout::kCheckingActivity, "it waits for its check to succeed");
        if (options_.settle.count() != 0) report(rollout::kCheckingActivity, "it settles");
        const HeldTurn turn = keep();
        const std::jthread drain_keeper = keep_drain();
        const Settling::End end = settling_.wait(supervisor_, turn, 0, decider_.check_deadline());
        return decider_.on_settled(end.how, end.signal, turn.lost.stop_requested());
      }
      case Step::put_back:
        report(rollout::kReturningActivity, "it waits for its instances to be up");
        return change_drain(DrainGoal::put_back);
      case Step::undo_drain:
        return change_drain(DrainGoal::undo);
      case Step::recheck:
        return recheck();
      case Step::record:
        return reach(Goal::record);
      case Step::ask_condition:
        return ask_condition();
      case Step::reboot:
        return reboot();
      case Step::await_shutdown:
        return await_shutdown();
      case Step::exit:
        break;
    }
    return step;
  }

  Step run_command() {
    report(rollout::kWorkingActivity, "its command runs");
    HeldTurn turn = keep();
    // Killing a package manager would leave the machine broken, so give it time to finish.
    turn.grace_after_loss = options_.supervisor.guard.kill_after.value_or(std::chrono::minutes(30));
    const std::jthread drain_keeper = keep_drain();
    turn.environment = lines_.report.named_in(std::move(turn.environment));
    std::string output;
    std::jthread copier([&](const std::stop_token& ended) {
      if (lines_.heir.valid()) output = lines_.errors.copy_until(ended);
      lines_.heir.reset();
    });
    const CommandEnd end = supervisor_.run_command(turn);
    copier = {};
    const Outcome outcome = supervisor_.outcome_of(end, turn);
    return decider_.on_command_end(end, outcome, turn.lost.stop_requested(), output,
                                   lines_.report.take().warnings);
  }

  Step acquire() {
    RolloutRequest request = decider_.request();
    // Reuse the last permit's names, as a drained host's instances may no longer be registered.
    const auto last = rollout::SavedPermit::decode(decider_.run().permit);
    if (last && decider_.run().is_drained) request.drain_names = last->holder.drain_names;
    RolloutHostOptions host = options_.host;
    host.request = request;
    // After a recheck or a drain, the timeout may have passed, but one request is still needed.
    const bool asks_again = decider_.has_asked() || request.rechecks_only;
    const bool tries_once =
        options_.supervisor.timeout == std::chrono::milliseconds(0) ||
        (asks_again && deadline_ && BootClock::now() + std::chrono::seconds(1) >= *deadline_);
    RolloutWait wait{.deadline = deadline_,
                     .on_note = [this](const std::string& note) { tell(note); }};
    wait.on_refusal = [&](const RolloutRefusal& why) {
      tell("waiting: " + why.text);
      report_wait(why);
      const session::ScopedCallLimit limit(deadline_, wait.stop);
      // Do the slow part of the survey in advance. If it fails, the survey reports the error.
      static_cast<void>(registry_.scan(supervisor_.client(), host));
    };
    Result<RolloutAdmission> response = RolloutAdmission{};
    std::vector<std::string> warnings;
    const auto survey = [&](bool is_poll) {
      auto found = survey_machine(host, is_poll, wait.stop);
      if (!found) return found;
      found->not_now_ms = decider_.run().not_now_ms;
      warnings = found->warnings;
      return found;
    };
    const int signal = supervisor_.interruptible([&](const std::stop_token& stop) {
      wait.stop = stop;
      response =
          rollout::request_permit(store_, rollout_.name(), request, !tries_once, wait, survey);
    });
    // After a timeout, the last refusal replaces the report, and keeps the report's start time.
    end_group_report(/*is_replaced=*/response && !response->permit &&
                     !response->refusal.is_final());
    if (response && !response->permit) report_refusal(response->refusal);
    for (const std::string& warning : warnings) {
      if (response && response->permit) remark(printable(warning));
    }
    return decider_.on_admission(response, signal);
  }

  void report(const char* phase, const std::string& text) const {
    const auto permit = rollout::SavedPermit::decode(decider_.run().permit);
    reporter_.report({phase, text, permit.value().holder.token});
  }

  // The status shows a queued host through its queue key. But only this process knows whether a
  // group still blocks the host, so that reason is reported only while the process waits.
  void report_wait(const RolloutRefusal& why) {
    const bool is_of_group = rollout::kind_of(why.reason) == rollout::RefusalKind::group;
    end_group_report(/*is_replaced=*/is_of_group);
    if (is_of_group) {
      group_reporter_ = std::jthread([this, why](const std::stop_token& stop) {
        reporter_.keep_reporting(report_of(why), options_.host.request.ttl, stop);
      });
    } else if (why.reason == RolloutReason::held ||
               (why.reason == RolloutReason::window_closed && options_.host.reboots)) {
      report_refusal(why);
    }
  }

  void end_group_report(bool is_replaced) {
    if (!group_reporter_.joinable()) return;
    group_reporter_ = {};
    if (!is_replaced) reporter_.withdraw();
  }

  static rollout::HostReport report_of(const RolloutRefusal& why) {
    return {std::string(name_of(why.reason)), "not admitted: " + why.text};
  }

  // Skips `settled` reasons, which the store already shows. For `other_host`, the id is not ours.
  void report_refusal(const RolloutRefusal& why) const {
    if (rollout::kind_of(why.reason) != rollout::RefusalKind::settled)
      reporter_.report(report_of(why));
  }

  Step ask_condition() {
    int status = 0;
    const bool is_admitted = decider_.run().phase == RolloutRun::Phase::working;
    const Variables variables = environment(is_admitted ? decider_.run().version : "");
    const int signal = supervisor_.interruptible([&](const std::stop_token& stop) {
      status = status_of_line(lines_.condition, variables, stop);
    });
    const std::string failure = status < 0 ? "no answer" : formatted("exit status {}", status);
    return decider_.on_condition(status == 0 ? "" : failure, signal);
  }

  // Returns false if the wait was cut short.
  bool await_other_runs(const std::function<bool(const LocalRun&)>& is_in_the_way,
                        const std::stop_token& stop, Instant deadline = Instant::max()) const {
    for (bool is_first = true; std::ranges::any_of(local_runs(options_), is_in_the_way);
         is_first = false) {
      if (is_first) tell("waiting: another rollout runs its command or reboots this machine");
      if (BootClock::now() >= deadline || !sleep_for(std::chrono::seconds(1), stop)) return false;
    }
    return true;
  }

  Step reboot() {
    using Reboot = RolloutHostMachine::Reboot;
    if (!lines_.reboot) return decider_.on_reboot(Reboot::interrupted, 0, false);
    report(rollout::kRebootingActivity, "it waits for a reboot");
    const HeldTurn turn = keep();
    const std::jthread drain_keeper = keep_drain();
    const Variables variables{{"CONCLAVE_ROLLOUT_VERSION", decider_.run().version}};
    int status = kNotNowStatus;
    const auto try_until_free = [&](const std::stop_token& stop) {
      while (!stop.stop_requested()) {
        await_other_runs(&LocalRun::runs_command, stop);
        // Another plan may have begun an upgrade since this run became overdue. If the survey
        // fails, the reboot goes ahead, so that an outage of the cluster does not delay it.
        std::string obstacle;
        if (decider_.run().version.empty()) {
          const auto found = survey_machine(options_.host, /*is_poll=*/true, stop);
          if (found) obstacle = decider_.reboot_obstacle(*found);
        }
        if (stop.stop_requested()) break;
        status = obstacle.empty() ? status_of_line(lines_.reboot, variables, stop) : kNotNowStatus;
        if (status != kNotNowStatus) break;
        report(rollout::kRebootingActivity,
               obstacle.empty()
                   ? "its reboot waits for an update or for a program that blocks shutdowns"
                   : "its reboot waits: " + obstacle);
        sleep_for(std::chrono::seconds(2), stop);
      }
    };
    const int signal = supervisor_.interruptible(try_until_free, turn.lost);
    const bool lost = turn.lost.stop_requested();
    // The shutdown's own signal may have interrupted the reboot script.
    const bool may_have_begun = status <= 0 && signal != SIGINT;
    if (signal != 0 || lost || status < 0)
      return decider_.on_reboot(may_have_begun ? Reboot::begun : Reboot::interrupted, signal, lost);
    if (status == kNoRebootNeededStatus) return decider_.on_reboot(Reboot::not_needed, 0, false);
    return decider_.on_reboot(status == 0 ? Reboot::begun : Reboot::failed, 0, false);
  }

  // A shutdown may end a child of the command before its signal reaches this process.
  Step await_shutdown() {
    bool is_stopping = false;
    const int signal = supervisor_.interruptible([&](const std::stop_token& stop) {
      is_stopping = status_of_line(lines_.is_stopping, {}, stop) == 0;
      if (!is_stopping) sleep_for(std::chrono::seconds(3), stop);
    });
    return decider_.on_shutdown(is_stopping || (signal != 0 && signal != SIGINT));
  }

  Result<rollout::GroupSurvey> survey_machine(const RolloutHostOptions& host, bool is_poll,
                                              const std::stop_token& stop) {
    auto found = survey_groups(supervisor_.client(), host, registry_, is_poll, stop);
    if (found) add_local_runs(options_, *found);
    return found;
  }

  Step reach(Goal goal) {
    const RolloutRun& run = decider_.run();
    const auto is_in_the_way = [this](const LocalRun& other) {
      return decider_.must_await(other.run, other.runs_command);
    };
    const bool confirms = goal == Goal::confirm;
    const Instant patience =
        decider_.is_timed() ? deadline_.value_or(Instant::max()) : Instant::max();
    bool is_blocked = false;
    Result<void> ended;
    std::optional<Result<rollout::GroupSurvey>> survey;
    const int signal = supervisor_.interruptible([&](const std::stop_token& stop) {
      is_blocked = confirms && !await_other_runs(is_in_the_way, stop, patience);
      if (is_blocked) return;
      const auto deadline = decider_.is_timed() ? keeper_deadline(deadline_) : std::nullopt;
      ended = machine::run_operation<semaphore::PermitKeeper>(store_, decider_.keeper(goal), stop,
                                                              deadline, tell_event_);
      if (ended && confirms && decider_.needs_survey())
        survey = survey_machine(options_.host, /*is_poll=*/true, stop);
    });
    if (is_blocked && signal == 0) return decider_.on_blocked();
    if (survey && signal == 0) return decider_.on_surveyed(*survey);
    if (ended && run.phase == RolloutRun::Phase::ending && run.version.empty() &&
        run.result.kind == RolloutResult::Kind::success) {
      reporter_.report_success();
    }
    if (ended && goal == Goal::record && run.has_booted) tell_all_plans_of_boot();
    return confirms ? decider_.on_confirmed(ended, signal) : decider_.on_recorded(ended, signal);
  }

  // If the user may not list the plans, they learn of the boot at the host's next --check-in.
  void tell_all_plans_of_boot() const {
    const session::ScopedCallLimit limit(BootClock::now() + std::chrono::seconds(3), {});
    const Result<std::vector<std::string>> names = Rollout::names(store_);
    for (const std::string& name : names ? *names : std::vector<std::string>()) {
      rollout::HostReporter(store_, name, options_.host.request.id).withdraw_before_boot(boot_id_);
    }
  }

  Step change_drain(DrainGoal goal) {
    const bool undoes = goal == DrainGoal::undo;
    const std::stop_token lost = undoes ? std::stop_token() : keep().lost;
    const auto deadline = undoes && decider_.is_timed() ? keeper_deadline(deadline_) : std::nullopt;
    const auto tell_event = [&](const DrainMachine::Fact& event) {
      decider_.on_drain_event(event);
      // A running keeper already reports all outages, except for a full store.
      const auto* outage = std::get_if<machine::Outage>(&event);
      if (undoes || (outage != nullptr && machine::is_store_full(outage->error))) {
        tell(rollout::note_of(event));
      }
    };
    Result<void> ended;
    const auto change = [&](const std::stop_token& stop) {
      ended = machine::run_operation(store_, decider_.drainer(goal), stop, deadline, tell_event);
    };
    const int signal = supervisor_.interruptible(change, lost);
    if (undoes) return decider_.on_drain_undone(ended, signal);
    return goal == DrainGoal::drain ? decider_.on_drained(ended, signal, lost.stop_requested())
                                    : decider_.on_put_back(ended, signal, lost.stop_requested());
  }

  // If the survey fails, assume that no other rollout is rebooting this host.
  bool is_rebooting(const std::stop_token& stop) {
    auto found = survey_other_plans(supervisor_.client(), options_.host, stop);
    if (found) add_local_runs(options_, *found);
    return found && rollout::is_rebooting(*found, store_.executor().wall_clock_ms());
  }

  // Returns false if the wait was cut short.
  bool await_reboot(const std::stop_token& stop) {
    for (bool is_first = true; is_rebooting(stop); is_first = false) {
      if (is_first) tell("waiting: another rollout reboots this machine");
      if (BootClock::now() >= deadline_.value_or(Instant::max())) return false;
      if (!sleep_for(std::chrono::seconds(3), stop)) return false;
    }
    return true;
  }

  // The state file may be missing or old, so the version comes from the store.
  Step recheck() {
    const Result<RolloutTerms> terms = rollout_.terms();
    const RolloutPlan plan = terms ? terms->plan : RolloutPlan{.version = decider_.run().version};
    std::string failure;
    // The check that ends a leftover drain need not wait: if it fails, the drain just stays.
    const bool takes_turn = !decider_.rechecks_left_drain();
    bool is_blocked = false;
    const int signal = supervisor_.interruptible([&](const std::stop_token& stop) {
      // A reboot may also begin while the check runs.
      do {
        is_blocked = takes_turn && !await_reboot(stop);
        if (is_blocked) return;
        const Instant deadline =
            plan.deadline.count() == 0 ? Instant::max() : BootClock::now() + plan.deadline;
        failure = settling_.check_once(environment(plan.version), stop, deadline);
      } while (takes_turn && !failure.empty() && is_rebooting(stop));
      if (!failure.empty() || !decider_.rechecks_left_drain()) return;
      // Keep the drain while another rollout runs here: a run with --drain=false may rely on it.
      const auto found = survey_machine(options_.host, /*is_poll=*/true, stop);
      if (!found) failure = found.error().message;
      if (found && !found->own_runs.empty()) failure = "another rollout is at work on it";
    });
    if (is_blocked && signal == 0) return decider_.on_blocked();
    return decider_.on_rechecked(std::move(failure), signal);
  }

  // Starts the keeper, unless it runs already.
  HeldTurn keep() {
    if (!keeper_) keeper_.emplace(store_, decider_.keeper(Goal::keep), tell_event_);
    Variables variables = environment(decider_.run().version);
    variables.emplace_back("CONCLAVE_ROLLOUT_DRAIN_HOST", decider_.drain_host());
    return {.what = decider_.what(), .lost = keeper_->lost(), .environment = std::move(variables)};
  }

  // The drain is kept until the returned thread is destroyed.
  std::jthread keep_drain() {
    const std::shared_ptr<DrainMachine> keeper = decider_.drain_keeper();
    if (!keeper) return {};
    return std::jthread([this, keeper](const std::stop_token& stop) {
      const auto tell_note = [this](const DrainMachine::Fact& event) {
        const auto* note = std::get_if<DrainMachine::Note>(&event);
        if (note != nullptr) note->is_warning ? remark(printable(note->text)) : tell(note->text);
      };
      const Result<void> ended =
          machine::run_operation(store_, keeper, stop, std::nullopt, tell_note);
      if (!ended && !stop.stop_requested()) tell("cannot keep the drain: " + ended.error().message);
    });
  }

  Variables environment(const std::string& version) const {
    Variables variables = options_.environment;
    variables.insert(variables.end(),
                     {{"CONCLAVE_ROLLOUT_NAME", options_.host.rollout},
                      {"CONCLAVE_ROLLOUT_NAMESPACE", options_.key_namespace},
                      {"CONCLAVE_ROLLOUT_VERSION", version},
                      {"CONCLAVE_ROLLOUT_HOST", options_.host.request.id},
                      {kCheckpointFileVariable, decider_.files().checkpoint_path().string()}});
    return variables;
  }

  void tell(const std::string& text) const {
    if (!text.empty()) supervisor_.tell(printable(text));
  }

  Supervisor& supervisor_;
  const RolloutRunOptions& options_;
  Settling& settling_;
  RolloutLines& lines_;
  Store& store_;
  const Rollout rollout_;
  const std::string boot_id_;
  const rollout::HostReporter reporter_;
  RolloutHostMachine decider_;
  RegistrySurveyor registry_{};
  const BackgroundKeeper::OnEvent tell_event_ = [this](const auto& event) {
    tell(rollout::note_of(event));
  };
  std::optional<Instant> deadline_{};
  std::optional<BackgroundKeeper> keeper_{};
  std::jthread group_reporter_{};
};

// Returns the boot id. If it is unreadable, fails if `is_needed`, and otherwise returns "".
Result<std::string> read_boot_id(const std::string& file, bool is_needed) {
  const Result<std::string> text = read_file(file);
  std::string id(text ? trimmed(*text) : std::string_view());
  if (!id.empty() || !is_needed) return id;
  return Error{Errc::io, "no boot id: " + (text ? file + " is empty" : text.error().message)};
}

// Retries, because the guardians of a process that has just exited hold its lock a bit longer.
Result<bool> lock_with_retries(StateDirectory& directory, const std::string& name) {
  Result<bool> locked = false;
  retry({}, BootClock::now() + std::chrono::seconds(3), [&]() -> std::optional<Duration> {
    locked = directory.try_lock(name);
    if (!locked || *locked) return std::nullopt;
    return std::chrono::milliseconds(50);
  });
  return locked;
}

}  // namespace

Result<Outcome> run_rollout_host(RolloutRunOptions options) {
  RolloutHostOptions& host = options.host;
  Result<StateDirectory> directory =
      StateDirectory::open(options.state_directory, options.key_namespace);
  if (!directory) {
    return Error{Errc::io, "a host needs a directory of its own, which --state-dir names: " +
                               directory.error().message};
  }
  host.request.machine = directory->machine_id();
  if (const std::string advice = RolloutHostMachine::keep_former_name(*directory, host);
      !advice.empty()) {
    remark(printable(advice));
  }
  host.host_name = HolderInfo::of_this_process("").host;
  host.has_check = !options.until.empty();
  host.has_settle_time = options.settle.count() != 0;
  host.script = joined(options.supervisor.command, " ");
  host.check = options.until;
  Result<Settling> settling = Settling::prepare(options);
  if (!settling) return settling.error();
  host.has_condition = !options.only_if.empty();
  RolloutLines lines;
  if (const Result<void> prepared = lines.prepare(options); !prepared) return prepared.error();
  // The command may leave a background process to do the reboot, so do not terminate it.
  if (host.reboots) options.supervisor.guard.leave_running = true;
  options.supervisor.guard.leftovers = Leftovers::may_stay;
  Supervisor supervisor(options.supervisor);
  if (const Result<void> forked = lines.fork_guardian(supervisor); !forked) return forked.error();

  const PermitFiles files = RolloutRun::files(*directory, host.rollout, host.request.id);
  const Result<bool> locked = lock_with_retries(*directory, files.stem());
  if (!locked) return locked.error();
  if (!*locked) {
    supervisor.tell("this machine already waits or works as " + host.request.id);
    return Outcome{.status = host.timeout_status};
  }
  const Result<std::optional<RolloutRun>> loaded = RolloutHostMachine::load(*directory, host);
  if (!loaded) return loaded.error();
  const std::optional<RolloutRun>& saved = *loaded;
  // Exit early if there is nothing to resume, so that a boot unit needs no password or store.
  const bool may_be_idle = host.resume_only && !files.has_open_request();
  if (!saved && may_be_idle) return Outcome{};
  // Exit before the slow DNS lookups, so that a process with work need not wait for the lock.
  if (may_be_idle && saved.value().phase == RolloutRun::Phase::ended && !saved.value().is_drained &&
      options.every.count() == 0) {
    return Outcome{};
  }
  const Result<std::string> boot_id =
      read_boot_id(options.boot_id_file,
                   host.reboots || host.reboots_if_needed || (saved && saved->needs_reboot));
  if (!boot_id) return boot_id.error();
  const Result<std::string> drain_host = registry::checked_host(host.request.drain_host);
  host.is_drain_host_foreign = drain_host && is_foreign_host(*drain_host);
  // --drain-host without --drain covers only that address, and nothing else on this host.
  if (host.drains_own_hosts || !drain_host) host.request.fingerprint = own_fingerprint();
  if (!host.request.fingerprint.empty()) host.containers = own_containers;
  host.listeners_at = listeners_at;
  host.own_hosts = own_hosts();
  if (host.own_hosts.empty()) host.own_hosts = {"localhost"};
  if (host.drains_own_hosts) {
    host.request.drain_aliases = std::exchange(host.own_hosts, {});
    // Remove --drain-host from the aliases. LocatedHost::of() then knows that an operator named it.
    if (drain_host) std::erase(host.request.drain_aliases, *drain_host);
    if (!drain_host) host.request.drain_host = host.request.drain_aliases.front();
  }
  return supervisor.run([&](Supervisor& running) {
    return RolloutPolicy(running, options, *directory, *settling, lines, *boot_id).run(saved);
  });
}

}  // namespace conclave::runner
