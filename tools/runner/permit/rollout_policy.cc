#include "conclave/runner/permit/rollout_policy.h"

#include <chrono>
#include <memory>
#include <stop_token>
#include <thread>
#include <utility>
#include <variant>

#include "conclave/base/os/file.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/text.h"
#include "conclave/registry/host_match.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/runner/permit/background_keeper.h"
#include "conclave/runner/permit/checkpoint.h"
#include "conclave/runner/permit/own_address.h"
#include "conclave/runner/permit/state_directory.h"
#include "conclave/runner/supervisor/retry.h"

namespace conclave::runner {
namespace {

class RolloutPolicy {
 public:
  RolloutPolicy(Supervisor& supervisor, const RolloutRunOptions& options, Disk& disk,
                Settling& settling, std::string boot_id)
      : supervisor_(supervisor),
        options_(options),
        settling_(settling),
        store_(supervisor.client()),
        rollout_(store_, options.host.rollout),
        machine_({disk, store_.executor(), [this](const std::string& text) { tell(text); }, remark},
                 options.host, std::move(boot_id)) {
    if (const auto timeout = options.supervisor.timeout) deadline_ = BootClock::now() + *timeout;
  }

  Result<Outcome> run(const std::optional<RolloutRun>& saved) {
    for (Step step = machine_.start(saved); step != Step::exit;) step = take(step);
    return machine_.outcome();
  }

 private:
  using Step = RolloutHostMachine::Step;
  using Goal = rollout::RolloutKeeper::Goal;
  using DrainGoal = DrainMachine::Goal;

  Step take(Step step) {
    if (step != Step::drain && step != Step::run_command && step != Step::settle &&
        step != Step::put_back) {
      keeper_.reset();
    }
    switch (step) {
      case Step::acquire:
        return acquire();
      case Step::confirm:
        return reach(Goal::confirm);
      case Step::drain:
        return change_drain(DrainGoal::drain);
      case Step::run_command: {
        const HeldTurn turn = keep();
        const std::jthread drain_keeper = keep_drain();
        const CommandEnd end = supervisor_.run_command(turn);
        const Outcome outcome = supervisor_.outcome_of(end, turn);
        return machine_.on_command_end(end, outcome, turn.lost.stop_requested());
      }
      case Step::settle: {
        const HeldTurn turn = keep();
        const std::jthread drain_keeper = keep_drain();
        const Settling::End end = settling_.wait(supervisor_, turn, 0);
        return machine_.on_settled(end.how, end.signal, turn.lost.stop_requested());
      }
      case Step::put_back:
        return change_drain(DrainGoal::put_back);
      case Step::undo_drain:
        return change_drain(DrainGoal::undo);
      case Step::recheck:
        return recheck();
      case Step::record:
        return reach(Goal::record);
      case Step::exit:
        break;
    }
    return step;
  }

  Step acquire() {
    const RolloutRequest& request = machine_.request();
    // After a recheck or a drain the time may be over, and the host still needs the store's answer.
    const bool asks_again = std::exchange(has_asked_, true) || request.rechecks_only;
    const bool tries_once =
        options_.supervisor.timeout == std::chrono::milliseconds(0) ||
        (asks_again && deadline_ && BootClock::now() + std::chrono::seconds(1) >= *deadline_);
    RolloutWait wait{
        .deadline = deadline_,
        .on_refusal = [this](const RolloutRefusal& why) { tell("waiting: " + why.text); },
        .on_note = [this](const std::string& note) { tell(note); }};
    Result<RolloutAdmission> answer = RolloutAdmission{};
    const int signal = supervisor_.interruptible([&](const std::stop_token& stop) {
      wait.stop = stop;
      answer = tries_once ? rollout_.try_acquire(request) : rollout_.acquire(request, wait);
    });
    return machine_.on_admission(answer, signal);
  }

  Step reach(Goal goal) {
    const auto deadline = machine_.is_timed() ? keeper_deadline(deadline_) : std::nullopt;
    Result<void> ended;
    const int signal = supervisor_.interruptible([&](const std::stop_token& stop) {
      ended = machine::run_operation<semaphore::PermitKeeper>(store_, machine_.keeper(goal), stop,
                                                              deadline, tell_fact_);
    });
    return goal == Goal::confirm ? machine_.on_confirmed(ended, signal)
                                 : machine_.on_recorded(ended, signal);
  }

  Step change_drain(DrainGoal goal) {
    const bool undoes = goal == DrainGoal::undo;
    const std::stop_token lost = undoes ? std::stop_token() : keep().lost;
    const auto deadline = undoes && machine_.is_timed() ? keeper_deadline(deadline_) : std::nullopt;
    const auto tell_fact = [&](const DrainMachine::Fact& fact) {
      machine_.on_drain_fact(fact);
      // While a keeper runs, it tells of every outage but a full store.
      const auto* outage = std::get_if<machine::Outage>(&fact);
      if (undoes || (outage != nullptr && machine::is_store_full(outage->error))) {
        tell(rollout::note_of(fact));
      }
    };
    Result<void> ended;
    const auto change = [&](const std::stop_token& stop) {
      ended = machine::run_operation(store_, machine_.drainer(goal), stop, deadline, tell_fact);
    };
    const int signal = supervisor_.interruptible(change, lost);
    if (undoes) return machine_.on_drain_undone(ended, signal);
    return goal == DrainGoal::drain ? machine_.on_drained(ended, signal, lost.stop_requested())
                                    : machine_.on_put_back(ended, signal, lost.stop_requested());
  }

  // The state file may be missing or old, so the version comes from the store.
  Step recheck() {
    if (options_.until.empty()) remark("there is no --until, so the recheck checks nothing");
    const Result<RolloutTerms> terms = rollout_.terms();
    const RolloutPlan plan = terms ? terms->plan : RolloutPlan{.version = machine_.run().version};
    const Instant deadline =
        plan.deadline.count() == 0 ? Instant::max() : BootClock::now() + plan.deadline;
    std::string failure;
    const int signal = supervisor_.interruptible([&](const std::stop_token& stop) {
      failure = settling_.check_once(environment(plan.version), stop, deadline);
    });
    return machine_.on_rechecked(std::move(failure), signal);
  }

  // Starts the keeper, unless it runs already.
  HeldTurn keep() {
    if (!keeper_) keeper_.emplace(store_, machine_.keeper(Goal::keep), tell_fact_);
    Variables variables = environment(machine_.run().version);
    variables.emplace_back("CONCLAVE_ROLLOUT_DRAIN_HOST", machine_.drain_host());
    return {.what = machine_.what(), .lost = keeper_->lost(), .environment = std::move(variables)};
  }

  // The drain is kept until the returned thread is destroyed.
  std::jthread keep_drain() {
    const std::shared_ptr<DrainMachine> keeper = machine_.drain_keeper();
    if (!keeper) return {};
    return std::jthread([this, keeper](const std::stop_token& stop) {
      const auto tell_note = [this](const DrainMachine::Fact& fact) {
        const auto* note = std::get_if<DrainMachine::Note>(&fact);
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
                      {"CONCLAVE_ROLLOUT_VERSION", version},
                      {"CONCLAVE_ROLLOUT_HOST", options_.host.request.id},
                      {kCheckpointFileVariable, machine_.files().checkpoint_path().string()}});
    return variables;
  }

  void tell(const std::string& text) const {
    if (!text.empty()) supervisor_.tell(printable(text));
  }

  Supervisor& supervisor_;
  const RolloutRunOptions& options_;
  Settling& settling_;
  Store& store_;
  const Rollout rollout_;
  RolloutHostMachine machine_;
  const BackgroundKeeper::OnFact tell_fact_ = [this](const auto& fact) {
    tell(rollout::note_of(fact));
  };
  std::optional<Instant> deadline_{};
  bool has_asked_ = false;
  std::optional<BackgroundKeeper> keeper_{};
};

// Empty: it cannot be read, and this run does not need it.
Result<std::string> read_boot_id(const std::string& file, bool is_needed) {
  const Result<std::string> text = read_file(file);
  std::string id(text ? trimmed(*text) : std::string_view());
  if (!id.empty() || !is_needed) return id;
  return Error{Errc::io, "no boot id: " + (text ? file + " is empty" : text.error().message)};
}

// The guardians of a process that has just ended hold its lock for a moment longer.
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
  Result<StateDirectory> directory = StateDirectory::open(options.state_directory);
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
  Result<Settling> settling = Settling::prepare(options);
  if (!settling) return settling.error();
  // The reboot itself may be left to a process in the background.
  if (host.reboots) options.supervisor.guard.leave_running = true;
  Supervisor supervisor(options.supervisor);
  if (const Result<void> forked = supervisor.fork_guardian(); !forked) return forked.error();

  const Result<bool> locked = lock_with_retries(
      *directory, RolloutRun::files(*directory, host.rollout, host.request.id).stem());
  if (!locked) return locked.error();
  if (!*locked) {
    supervisor.tell("this machine already waits or works as " + host.request.id);
    return Outcome{.status = host.timeout_status};
  }
  const Result<std::optional<RolloutRun>> loaded = RolloutHostMachine::load(*directory, host);
  if (!loaded) return loaded.error();
  const std::optional<RolloutRun>& saved = *loaded;
  // A unit that runs at every boot then needs neither a password nor the store.
  if (!saved && host.resume_only) return Outcome{};
  const Result<std::string> boot_id =
      read_boot_id(options.boot_id_file, host.reboots || (saved && saved->needs_reboot));
  if (!boot_id) return boot_id.error();
  const Result<std::string> drain_host = registry::checked_host(host.request.drain_host);
  host.is_drain_host_foreign = drain_host && is_foreign_host(*drain_host);
  return supervisor.run([&](Supervisor& running) {
    return RolloutPolicy(running, options, *directory, *settling, *boot_id).run(saved);
  });
}

}  // namespace conclave::runner
