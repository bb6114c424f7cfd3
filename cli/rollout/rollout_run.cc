#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "conclave/base/os/file.h"
#include "conclave/base/text/text.h"
#include "conclave/cli/exit_status.h"
#include "conclave/cli/format/text.h"
#include "conclave/cli/semaphore/command_permit.h"
#include "conclave/cli/semaphore/settling.h"
#include "conclave/cli/turns/holding.h"
#include "conclave/cli/verbs/recipe_rights.h"
#include "conclave/rollout/windows.h"
#include "conclave/runner/rollout_files.h"
#include "conclave/session/key_part.h"

namespace conclave::cli {
namespace {

using runner::RolloutRun;
using RunPhase = RolloutRun::Phase;

// The guardians of a process that has just ended hold its lock for a moment longer.
constexpr auto kWaitForOwnProcess = std::chrono::seconds(3);
constexpr auto kLeastWaitForStore = std::chrono::seconds(5);

// What `rollout run` sets up while the process has one thread.
struct HostSetup {
  RolloutRequest request;
  std::string boot_id;
  runner::RolloutFiles files;
  Settling settling;
  GuardedCommand command;
};

// Takes the steps that runner/rollout_run.h decides on. Each returns how the process has to end, or
// nullopt if another step follows.
class RolloutHostDriver {
 public:
  RolloutHostDriver(const Arguments& arguments, HostSetup& setup, Store& store,
                    const Signals& signals)
      : arguments_(arguments),
        setup_(setup),
        signals_(signals),
        store_(store),
        rollout_(store, arguments.operands.front()),
        what_("the permit of " + rollout_.name()) {
    if (arguments.has("timeout")) deadline_ = BootClock::now() + arguments.duration("timeout");
  }

  Outcome run(const std::optional<RolloutRun>& found) {
    Step end;
    if (found) {
      run_ = *found;
      end = take_up();
    }
    while (!end) end = ask();
    return end.value();
  }

 private:
  using Step = std::optional<Outcome>;

  runner::Boot boot() const {
    const auto uptime = BootClock::now().time_since_epoch();
    return {setup_.boot_id, std::chrono::duration_cast<std::chrono::milliseconds>(uptime).count()};
  }
  RolloutPermit permit() const { return RolloutPermit::restore(run_.permit).value(); }
  void tell(const std::string& text) const {
    if (!arguments_.is_set("quiet")) remark(printable(text));
  }
  Outcome failed(const Error& error) const {
    return {.status = fail(with_needed_rights(arguments_, error))};
  }
  // A result has to reach the store also while the disk is full.
  void save() const {
    if (const Result<void> saved = setup_.files.save(run_); !saved) remark(saved.error().message);
  }

  RolloutWait wait_terms(std::stop_token stop, bool timed) const {
    RolloutWait wait{
        .stop = std::move(stop),
        .on_refusal = [this](const RolloutRefusal& why) { tell("waiting: " + why.text); },
        .on_note = [this](const std::string& note) { tell(note); }};
    if (timed && deadline_) {
      wait.deadline = std::max<Instant>(*deadline_, BootClock::now() + kLeastWaitForStore);
    }
    return wait;
  }

  Step take_up() {
    const Step nothing_to_resume = arguments_.is_set("resume") ? Step(Outcome{}) : std::nullopt;
    if (run_.phase == RunPhase::ended && nothing_to_resume) return nothing_to_resume;
    const Result<bool> has_checkpoint = setup_.files.has_checkpoint();
    if (!has_checkpoint) return failed(has_checkpoint.error());
    run_.take_up(boot(), *has_checkpoint);
    if (run_.phase < RunPhase::ending) {
      StopOnSignal waiting(signals_);
      const Result<void> held = rollout_.confirm(permit(), wait_terms(waiting.token(), true));
      if (const auto signal = waiting.finish()) return Outcome{.signal = *signal};
      if (held) {
        const Step end = work(/*is_taken_up=*/true);
        return end ? end : nothing_to_resume;
      }
      if (held.error().code != Errc::not_held) return failed(held.error());
      remark(held.error().message);
      run_.give_back("the permit was taken away");
    }
    const bool is_news = run_.phase == RunPhase::ending;
    const RolloutResult result = run_.result;
    if (const Step end = record(true)) return end;
    if (result.kind == RolloutResult::Kind::broken) {
      return failed({Errc::refused, setup_.request.id + " has failed: " + result.reason});
    }
    // In a standing plan, to ask again would be a second reboot for one request.
    if (is_news && run_.version.empty() && result.kind == RolloutResult::Kind::success) {
      return Outcome{};
    }
    return nothing_to_resume;
  }

  Step ask() {
    const bool once = arguments_.has("timeout") && arguments_.duration("timeout").count() == 0;
    StopOnSignal waiting(signals_);
    RolloutWait wait = wait_terms(waiting.token(), false);
    wait.deadline = deadline_;
    const Result<RolloutAdmission> asked =
        once ? rollout_.try_acquire(setup_.request) : rollout_.acquire(setup_.request, wait);
    const std::optional<int> signal = waiting.finish();
    if (asked && asked->permit) return begin(asked->permit.value(), signal.value_or(0));
    if (signal) return Outcome{.signal = *signal};
    if (!asked) return failed(asked.error());
    const RolloutRefusal& refusal = asked->refusal;
    if (!refusal.is_final()) {
      tell("not admitted: " + refusal.text);
      return Outcome{.status = conflict_status_of(arguments_).value()};
    }
    if (refusal.reason != RolloutReason::done && refusal.reason != RolloutReason::skipped) {
      return failed({Errc::refused, refusal.text});
    }
    tell(refusal.text);
    return Outcome{};
  }

  Step begin(const RolloutPermit& given, int signal) {
    Result<void> ready;
    bool has_checkpoint = false;
    if (!run_.leaves_checkpoint_for(given.version)) {
      ready = setup_.files.remove_checkpoint();
    } else if (const Result<bool> found = setup_.files.has_checkpoint()) {
      has_checkpoint = *found;
    }
    run_ =
        run_.successor(given, setup_.request.machine, arguments_.is_set("reboot"), has_checkpoint);
    if (run_.phase == RunPhase::ending) {
      const Step end = record(true);
      return signal == 0 ? end : Step(Outcome{.signal = signal});
    }
    if (ready && signal == 0) return work(/*is_taken_up=*/false);
    run_.give_back(ready ? "interrupted before it began" : ready.error().message);
    static_cast<void>(record(true));
    return ready ? Outcome{.signal = signal} : failed(ready.error());
  }

  Holding holding(std::stop_token lost) const {
    Holding holding{.what = what_,
                    .valid_until = [] { return Instant::max(); },
                    .lost = std::move(lost),
                    .environment = connection_variables(arguments_)};
    holding.environment.insert(
        holding.environment.end(),
        {{"CONCLAVE_ROLLOUT_NAME", rollout_.name()},
         {"CONCLAVE_ROLLOUT_VERSION", run_.version},
         {"CONCLAVE_ROLLOUT_HOST", setup_.request.id},
         {kCheckpointFileVariable, setup_.files.checkpoint_path().string()}});
    return holding;
  }

  // The windows may have been changed since an earlier process has got the permit.
  bool is_window_open(bool is_taken_up) const {
    if (is_taken_up) {
      if (const Result<RolloutTerms> terms = rollout_.terms()) {
        const auto windows = rollout::Windows::parse(terms->plan.windows, terms->plan.blackouts);
        return windows && windows->at(store_.executor().wall_clock_ms()).open;
      }
    }
    return permit().is_in_window(store_.executor().wall_clock_ms());
  }

  Step work(bool is_taken_up) {
    const bool is_new = run_.phase == RunPhase::working && run_.starts == 0;
    if (run_.phase == RunPhase::working) run_.begin_command(boot());
    if (const Result<void> saved = setup_.files.save(run_); !saved) {
      if (is_new) {
        run_.give_back(saved.error().message);
        static_cast<void>(record(true));
      }
      return failed(saved.error());
    }
    if (is_new && !is_window_open(is_taken_up)) {
      run_.give_back("the window closed before it began");
      return record(true);
    }
    std::stop_source lost;
    Outcome outcome = work_while_kept(lost);
    if (lost.stop_requested() && run_.phase < RunPhase::ending) {
      run_.give_back("the permit was taken away");
      outcome = {.status = runner::kLostStatus};
    }
    if (run_.phase == RunPhase::rebooting) {
      tell(what_ + " stays held until this machine has booted, and runs this line again");
    } else if (run_.phase < RunPhase::ending) {
      remark(what_ + " stays held: run this line again to go on");
    } else if (const Step end = record(false); end && outcome.status == 0) {
      return end;
    } else if (lost.stop_requested()) {
      remark(what_ + " was taken away, by an operator or at its deadline");
    }
    return outcome;
  }

  Outcome work_while_kept(std::stop_source& lost) {
    const std::jthread keeper([this, &lost, kept = permit()](const std::stop_token& stop) {
      const Result<void> ended = rollout_.keep(kept, wait_terms(stop, false));
      if (ended || ended.error().code == Errc::cancelled) return;
      if (ended.error().code == Errc::not_held) {
        lost.request_stop();
      } else {
        remark(ended.error().message);
      }
    });
    const Holding held = holding(lost.get_token());
    Outcome outcome;
    if (run_.phase == RunPhase::working) {
      const CommandEnd end = run_while_held(setup_.command, held, setup_.request.ttl, signals_);
      outcome = outcome_of(end, held, arguments_.command.front());
      if (end.cause == EndCause::lost) return outcome;
      run_.end_command(end, boot());
      save();
    }
    if (run_.phase != RunPhase::checking) return outcome;
    const Settling::End settled = setup_.settling.wait(held, signals_, 0);
    run_.end_check(settled.how);
    if (settled.how != runner::Settled::check_cannot_run) return {.signal = settled.signal};
    return failed({Errc::io, "the line of --until cannot be run"});
  }

  // Tells the store the result. One that it has had already is told again, in case that it was
  // restored from a backup.
  Step record(bool timed) {
    const bool is_news = run_.phase == RunPhase::ending;
    if (is_news) save();
    StopOnSignal waiting(signals_);
    const Result<void> told =
        rollout_.finish(permit(), run_.result, wait_terms(waiting.token(), timed));
    const std::optional<int> signal = waiting.finish();
    const bool over = told || told.error().code == Errc::not_held;
    if (over && is_news) {
      if (run_.result.kind == RolloutResult::Kind::success) {
        static_cast<void>(setup_.files.remove_checkpoint());
        tell(setup_.request.id + " is done" + (run_.version.empty() ? "" : " with ") +
             run_.version);
      } else if (told && run_.result.kind == RolloutResult::Kind::broken) {
        remark(what_ + " stays held until an operator retries, skips or releases this host");
      }
      run_.recorded();
      save();
    } else if (is_news) {
      remark("the store may not have the result; the next run of this line tells it");
    }
    if (signal) return Outcome{.signal = *signal};
    return over ? std::nullopt : Step(failed(told.error()));
  }

  const Arguments& arguments_;
  HostSetup& setup_;
  const Signals& signals_;
  Store& store_;
  const Rollout rollout_;
  const std::string what_;
  std::optional<Instant> deadline_;
  RolloutRun run_;
};

Result<RolloutRequest> host_request(const Arguments& arguments) {
  if (arguments.command.empty()) {
    return Error{Errc::invalid_argument, "conclave rollout run needs a COMMAND, after --"};
  }
  if (const auto status = conflict_status_of(arguments); !status) return status.error();
  const Result<std::chrono::seconds> ttl = ttl_of(arguments);
  if (!ttl) return ttl.error();
  RolloutRequest request{
      .id = arguments.has("id") ? arguments.text("id") : HolderInfo::of_this_process("").host,
      .zone = arguments.text("zone"),
      .ttl = *ttl};
  Result<void> good = session::check_part("the rollout's name", arguments.operands.front());
  if (good) good = session::check_part("--id", request.id);
  if (good && arguments.has("zone")) good = session::check_part("--zone", request.zone);
  if (!good) return good.error();
  return request;
}

Result<runner::PinDirectory> host_directory(const Arguments& arguments) {
  Result<std::filesystem::path> path = std::filesystem::path(arguments.text("state-dir"));
  if (!arguments.has("state-dir")) path = runner::PinDirectory::usual_path();
  if (path && path->empty()) return Error{Errc::invalid_argument, "--state-dir must not be empty"};
  Result<runner::PinDirectory> pins = path ? runner::PinDirectory::open(*path) : path.error();
  if (pins) return pins;
  return Error{Errc::io, "a host needs a directory of its own, which --state-dir names: " +
                             pins.error().message};
}

// Empty: it cannot be read, and this run does not need it.
Result<std::string> boot_id_of(const Arguments& arguments, bool needed) {
  const std::string file = arguments.text("boot-id-file");
  const Result<std::string> text = read_file(file);
  std::string id(text ? trimmed(*text) : std::string_view());
  if (!id.empty() || !needed) return id;
  return Error{Errc::io, "no boot id: " + (text ? file + " is empty" : text.error().message)};
}

Result<bool> lock_host_files(runner::RolloutFiles& files) {
  const Instant end = BootClock::now() + kWaitForOwnProcess;
  for (;;) {
    Result<bool> locked = files.try_lock();
    if (!locked || *locked || BootClock::now() >= end) return locked;
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
  }
}

}  // namespace

int run_rollout_run(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  Result<RolloutRequest> request = host_request(arguments);
  if (!request) return fail(request.error());
  Result<GuardOptions> guard = guard_options(arguments);
  if (!guard) return fail(guard.error());
  // The reboot itself may be left to a process in the background.
  guard->leave_running = guard->leave_running || arguments.is_set("reboot");
  Result<runner::PinDirectory> pins = host_directory(arguments);
  if (!pins) return fail(pins.error());
  Result<Settling> settling = Settling::prepare(invocation);
  if (!settling) return fail(settling.error());
  auto command = GuardedCommand::prepare(arguments.command, *guard, invocation.command_line);
  if (!command) return fail(command.error());

  request->machine = pins->machine();
  runner::RolloutFiles files(*pins, arguments.operands.front(), request->id);
  const Result<bool> locked = lock_host_files(files);
  if (!locked) return fail(locked.error());
  if (!*locked) {
    if (!arguments.is_set("quiet")) say("this machine already waits or works as " + request->id);
    return conflict_status_of(arguments).value();
  }
  const Result<std::optional<RolloutRun>> loaded = files.load();
  if (!loaded) return fail(loaded.error());
  const std::optional<RolloutRun>& found = *loaded;
  if (!found && arguments.is_set("resume")) return 0;
  const Result<std::string> boot_id =
      boot_id_of(arguments, arguments.is_set("reboot") || (found && found->needs_reboot));
  if (!boot_id) return fail(boot_id.error());

  HostSetup setup{*std::move(request), *boot_id, std::move(files), std::move(*settling),
                  std::move(*command)};
  auto options = client_options(arguments);
  if (!options) return fail(options.error());
  const Signals signals(true);
  ignore_broken_pipes();
  // In a scope of its own: the client is closed before a signal ends this process.
  const Outcome outcome = [&]() -> Outcome {
    auto client = Client::connect(std::move(*options));
    if (!client) return {.status = fail(client.error())};
    return RolloutHostDriver(arguments, setup, *client, signals).run(found);
  }();
  if (outcome.signal != 0) die_by(outcome.signal);
  return outcome.status;
}

}  // namespace conclave::cli
