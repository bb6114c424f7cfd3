#include "conclave/runner/permit/semaphore_policy.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "conclave/base/os/random_seed.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/lock/mutex.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/runner/permit/background_keeper.h"
#include "conclave/runner/permit/checkpoint.h"
#include "conclave/runner/permit/pinned_host.h"
#include "conclave/runner/permit/state_directory.h"
#include "conclave/runner/supervisor/outer_holds.h"
#include "conclave/runner/supervisor/queue_text.h"
#include "conclave/runner/supervisor/retry.h"
#include "conclave/semaphore/semaphore_calls.h"
#include "conclave/session/own_hold.h"
#include "conclave/session/store_calls.h"

namespace conclave::runner {
namespace {

// How long to retry a release while the store is unreachable. A permit that is not durable expires
// with its lease anyway.
constexpr std::chrono::seconds kReleaseFor(60);
// How long to retry recording a failure. The caller should learn of the failure soon.
constexpr std::chrono::seconds kRecordFor(60);

// Whether the permits of this process's ancestors alone block `asked`, which would deadlock.
bool is_behind_outer_permits(const SemaphoreState& state, const PermitOptions& asked) {
  std::int64_t total = 0;
  std::int64_t in_zone = 0;
  for (const PermitHolder& holder : state.holders) {
    if (!is_outer_hold(holder.key)) continue;
    if (holder.id == asked.id) return true;
    total += holder.weight;
    if (!asked.zone.empty() && holder.zone == asked.zone) in_zone += holder.weight;
  }
  const std::optional<std::int64_t> zone_limit = state.limit.zone_weight();
  return (total > 0 && total + asked.weight > state.limit.total_weight()) ||
         (in_zone > 0 && zone_limit && in_zone + asked.weight > *zone_limit);
}

class SemaphorePolicy {
 public:
  SemaphorePolicy(Supervisor& supervisor, const SemaphoreRunOptions& options,
                  StateDirectory& directory)
      : supervisor_(supervisor),
        store_(supervisor.client()),
        options_(options),
        host_{directory, store_.executor(), std::bind_front(&Supervisor::tell, &supervisor),
              remark},
        machine_(host_, directory, options, HolderInfo::of_this_process("").host,
                 options.supervisor.command.front(), random_seed()) {}

  Outcome run(Settling& settling) {
    using EndStep = SemaphoreHostMachine::EndStep;
    const auto turn =
        supervisor_.acquire({machine_.what(), std::bind_front(&SemaphorePolicy::acquire, this),
                             [this] { return obstacle(); }, [this] { give_up(); }});
    if (!turn) return turn.error();
    const CommandEnd end = supervisor_.run_command(*turn);
    const Outcome outcome = supervisor_.outcome_of(end, *turn);
    EndStep step = machine_.on_command_end(end, outcome, turn->lost.stop_requested());
    if (step == EndStep::settle) {
      const Settling::End settled = settling.wait(supervisor_, *turn, end.signal);
      step = machine_.on_settled(settled.how, settled.signal);
    }
    if (step == EndStep::record) record(end.signal != 0);
    if (step == EndStep::give_up) give_up();
    return machine_.outcome();
  }

 private:
  using Step = SemaphoreHostMachine::Step;

  // The locks and permit of one attempt. Destroying them leaves a durable permit held.
  struct Handles {
    std::optional<Permit> permit;  // empty if the permit is pinned
    std::optional<Lock> id_lock;
    std::optional<EitherStop> lost;    // fires when `permit` or `id_lock` is lost
    std::optional<PinnedHost> pinned;  // while `keeper` runs, only its thread uses this
    std::optional<BackgroundKeeper> keeper;
    std::jthread id_holder;
  };

  Result<HeldTurn> acquire(Session& session, const WaitOptions& waiting) {
    held_ = std::make_unique<Handles>();
    Step step = machine_.start(waiting.after_outage, waiting.opened_at);
    while (step != Step::held && step != Step::failed) step = take(step, session, waiting);
    if (step == Step::held) return options_.pinned ? keep_pinned() : keep_with_session();
    held_.reset();
    return machine_.error();
  }

  Step take(Step step, Session& session, const WaitOptions& waiting) {
    switch (step) {
      case Step::read: {
        const auto response =
            session::read(store_, semaphore::picture_request(semaphore::Keys(options_.name)));
        return machine_.on_read(response, session.valid());
      }
      case Step::pause:
        if (waiting.tell && machine_.obstacle() == SemaphoreHostMachine::Obstacle::own_process) {
          waiting.tell(machine_.run().holder.pin.token, "waiting: " + obstacle());
        }
        return machine_.on_paused(waiting.pause(machine_.pause_length()));
      case Step::lock_id: {
        Mutex mutex = Mutex::of_recipe(session, machine_.id_lock(), {.label = options_.label});
        const auto describe = [this](const WaitStatus&) { return machine_.what(); };
        const auto wait = [&](const AcquireOptions& queued) { return mutex.acquire(queued); };
        Result<Lock> lock =
            waiting.only_if_free
                ? mutex.try_acquire()
                : wait_unless_nested(waiting.queue_options(machine_.own_name()), describe, wait);
        if (!lock) return machine_.on_id_locked(lock.error());
        held_->id_lock.emplace(*std::move(lock));
        return machine_.on_id_locked({});
      }
      case Step::request:
        return request(session, waiting);
      case Step::confirm: {
        const PinnedRun& run = machine_.run();
        const HolderInfo process = HolderInfo::of_this_process(run.holder.info.label);
        const auto first = held_->pinned.emplace(host_, run, process, machine_.what()).resume();
        const Result<bool> is_held =
            first ? run_keeper(*first, waiting.stop, keeper_deadline(waiting.deadline))
                  : first.error();
        return machine_.on_confirmed(is_held, session.valid());
      }
      default:
        return step;
    }
  }

  Step request(Session& session, const WaitOptions& waiting) {
    SemaphoreOptions named{.label = options_.label,
                           .transient = options_.transient && machine_.first_limit()};
    (options_.limit_is_initial ? named.initial_limit : named.limit) = machine_.first_limit();
    Semaphore semaphore(session, options_.name, named);
    PermitOptions asked = machine_.permit_options();
    asked.locks_id = false;  // Step::lock_id holds that lock, which must outlast the permit
    asked.stop = waiting.stop;
    asked.deadline = waiting.deadline;
    if (waiting.tell) {
      asked.on_wait = [this, &waiting](const PermitWait& wait) {
        const SemaphoreState& state = wait.state;
        // While the semaphore is frozen, waiters are not told when its holders change.
        const std::string used = formatted("{} of {}", state.used(), state.limit.text());
        const std::string why = wait.store_full ? "full"
                                : state.frozen  ? state.frozen_reason
                                                : used;
        waiting.tell(formatted("{} {}", wait.position, why),
                     waiting_text(options_.name, wait, options_.permit));
      };
    }
    const auto refusal_of = [this](const PermitWait& wait) -> std::optional<Error> {
      if (!is_behind_outer_permits(wait.state, options_.permit)) return std::nullopt;
      return outer_hold_error("a permit of " + name_text(options_.name));
    };
    const auto wait = [&](const PermitOptions& queued) { return semaphore.acquire(queued); };
    auto permit = waiting.only_if_free ? semaphore.try_acquire(asked)
                  : has_outer_holds()  ? session::acquire_unless_own(asked, refusal_of, wait)
                                       : wait(asked);
    if (!permit) return machine_.on_permit(permit.error());
    const Step next = machine_.on_permit(permit->taken_over_from());
    // A pinned permit is durable, so it outlives this handle.
    if (!options_.pinned) held_->permit.emplace(*std::move(permit));
    return next;
  }

  // Returns why the last wait timed out, or "" if that is unknown.
  std::string obstacle() const {
    using Obstacle = SemaphoreHostMachine::Obstacle;
    const std::string own_permit = "the permit of " + machine_.own_name();
    switch (machine_.obstacle()) {
      case Obstacle::nothing_to_resume:
        return machine_.own_name() + " holds no permit, so there is nothing to resume";
      case Obstacle::own_process:
        return own_permit + " is in use by another process of this machine";
      case Obstacle::id_lock:
        return obstacle_in_queue(store_, machine_.id_lock(), own_permit);
      case Obstacle::semaphore:
        break;
    }
    const auto state = semaphore::status_without_queue(store_, options_.name);
    return state ? name_text(options_.name) + ": " + obstacle_text(*state, options_.permit) : "";
  }

  // Holds an unpinned permit. The command is terminated if the session is lost.
  HeldTurn keep_with_session() {
    const Permit& permit = held_->permit.value();
    const std::optional<Lock>& lock = held_->id_lock;
    std::vector<Guard> guards{permit.guard()};
    if (lock) guards.push_back(lock->guard());
    return {.what = machine_.what(),
            .valid_until = [&] { return lock ? lock->valid_until() : permit.valid_until(); },
            .lost = held_->lost.emplace(permit.lost(), lock ? lock->lost() : permit.lost()).token(),
            .environment = environment(guards, permit.slot(), "")};
  }

  // Holds a pinned permit. The command keeps running during an outage of the store.
  HeldTurn keep_pinned() {
    PinnedHost& pinned = held_->pinned.value();
    const semaphore::Holder own = pinned.holder();
    Variables variables = environment({Guard(own.key, Fence{own.create_revision})}, own.slot,
                                      pinned.checkpoint_path().string());
    const std::stop_token lost =
        held_->keeper.emplace(store_, pinned.keep(), std::bind_front(&PinnedHost::on_fact, &pinned))
            .lost();
    held_->id_holder =
        std::jthread(std::bind_front(&SemaphorePolicy::hold_id, this), machine_.id_lock(),
                     held_->id_lock.value().lost(), own.info.label);
    return {.what = machine_.what(), .lost = lost, .environment = std::move(variables)};
  }

  Variables environment(std::vector<Guard> guards, std::int64_t slot, std::string file) const {
    Variables all = options_.environment;
    std::vector<std::string> keys{guards.front().key()};
    if (held_->id_lock) keys.push_back(held_->id_lock->key());
    pass_on_holds(options_.supervisor, keys, all);
    const RunAccess access{options_.name, options_.permit.id, std::move(guards)};
    for (auto& variable : access.variables()) all.push_back(std::move(variable));
    all.emplace_back("CONCLAVE_SLOT", std::to_string(slot));
    // Set this even if it is empty, so that the command does not inherit an outer semaphore's file.
    all.emplace_back(kCheckpointFileVariable, std::move(file));
    return all;
  }

  // Holds the lock on the permit's id whenever the store is reachable, so that a host that takes
  // the permit over waits for the command to end.
  void hold_id(const std::stop_token& stop, const std::string& name,
               const std::stop_token& first_lost, const std::string& label) const {
    const auto hold = [&stop](const std::stop_token& lost) {
      sleep_for(Duration::max(), EitherStop(lost, stop).token());
    };
    for (hold(first_lost); !stop.stop_requested(); sleep_for(std::chrono::seconds(1), stop)) {
      Result<Session> session = Session::open(store_, supervisor_.session_options(), stop);
      if (!session) continue;
      const auto next = Mutex::of_recipe(*session, name, {.label = label}).acquire(stop);
      if (next) hold(next->lost());
    }
  }

  Result<bool> run_keeper(PinnedHost::Keeper keeper, const std::stop_token& stop,
                          std::optional<Instant> deadline) {
    return on_keeper_ended(machine::run_operation<semaphore::PermitKeeper>(
        store_, std::move(keeper), stop, deadline,
        std::bind_front(&PinnedHost::on_fact, &held_->pinned.value())));
  }

  Result<bool> on_keeper_ended(const Result<void>& ended) {
    PinnedHost& pinned = held_->pinned.value();
    Result<bool> is_held = pinned.on_ended(ended);
    if (!is_held && is_held.error().code == Errc::not_held) {
      static_cast<void>(session::commit(store_, pinned.receipt_removal()));
    }
    return is_held;
  }

  void give_up() {
    if (options_.pinned) {
      BackgroundKeeper& keeper = held_->keeper.value();
      const bool is_held = !keeper.lost().stop_requested();
      machine_.on_given_up(is_held ? Result<void>() : on_keeper_ended(keeper.stop()).error(),
                           is_held);
      return;
    }
    Permit& permit = held_->permit.value();
    std::optional<Lock>& lock = held_->id_lock;
    // Releasing a lost lock or permit returns the reason for the loss.
    const Result<void> given_up =
        lock && lock->lost().stop_requested() && !permit.lost().stop_requested()
            ? lock->release()
            : permit.release_unused();
    machine_.on_given_up(given_up, permit.valid());
  }

  // Retries during an outage, until a signal arrives. Set `hurries` if a signal has arrived.
  void record(bool hurries) {
    const RunResult result = machine_.result();
    Result<void> recorded;
    supervisor_.interruptible([&](const std::stop_token& stop) {
      if (options_.pinned) {
        recorded = record_pinned(result, stop);
        return;
      }
      if (!result.failure.empty()) record_failure(result.failure, hurries, stop);
      if (!result.frees) return;
      Permit& permit = held_->permit.value();
      recorded =
          result.is_stopped ? permit.release_paused(kReleaseFor) : permit.release(kReleaseFor);
    });
    machine_.on_recorded(recorded);
  }

  // Blocks for however long the store is unreachable or full.
  Result<void> record_pinned(const RunResult& result, const std::stop_token& stop) {
    BackgroundKeeper& keeper = held_->keeper.value();
    const Result<void> kept = keeper.stop();
    const Result<bool> recorded =
        keeper.lost().stop_requested()
            ? on_keeper_ended(kept)
            : run_keeper(held_->pinned.value().finish(result), stop, std::nullopt);
    return recorded ? Result<void>() : recorded.error();
  }

  // A full store grants no permits, so keeping ours while we retry delays no other run.
  void record_failure(const std::string& reason, bool hurries, const std::stop_token& stop) {
    Result<void> told;
    bool has_said = false;
    retry(stop, BootClock::now() + kRecordFor, [&]() -> std::optional<Duration> {
      told = held_->permit.value().fail(reason);
      if (told || !machine::is_store_full(told.error()) || hurries) return std::nullopt;
      if (!std::exchange(has_said, true)) {
        remark("the store is full (NOSPACE); waiting up to a minute to record the failure");
      }
      return std::chrono::milliseconds(500);
    });
    if (!told) remark("the store may not know that the run has failed: " + told.error().message);
  }

  Supervisor& supervisor_;
  Store& store_;
  const SemaphoreRunOptions& options_;
  const Host host_;
  SemaphoreHostMachine machine_;
  std::unique_ptr<Handles> held_{};
};

}  // namespace

Result<Outcome> run_with_permit(SemaphoreRunOptions options) {
  // Open the state directory only for a pinned permit.
  Result<StateDirectory> directory =
      options.pinned ? StateDirectory::open(options.state_directory, options.key_namespace)
                     : StateDirectory("");
  if (!directory) {
    return Error{Errc::io, "--pinned needs a directory on this machine, which --state-dir names: " +
                               directory.error().message};
  }
  options.permit.pin.machine = directory->machine_id();
  Result<Settling> settling = Settling::prepare(options);
  if (!settling) return settling.error();
  return supervise(options.supervisor, [&](Supervisor& supervisor) {
    return SemaphorePolicy(supervisor, options, *directory).run(*settling);
  });
}

std::string obstacle_text(const SemaphoreState& state, const PermitOptions& asked) {
  if (state.frozen) return "frozen: " + printable(state.frozen_reason);
  const auto namesake = std::ranges::find(state.holders, asked.id, &PermitHolder::id);
  if (namesake != state.holders.end()) {
    return formatted("{} is in already, as {}, {}", name_text(asked.id),
                     process_text(namesake->info), age_text(namesake->age));
  }
  SemaphoreState zone = state;
  std::erase_if(zone.holders, [&](const PermitHolder& each) { return each.zone != asked.zone; });
  const std::optional<std::int64_t> zone_limit = state.limit.zone_weight();
  const bool zone_full =
      zone_limit && !asked.zone.empty() && zone.used() + asked.weight > *zone_limit;
  const std::vector<PermitHolder>& holders = zone_full ? zone.holders : state.holders;
  std::string text = formatted("{} of {} held", (zone_full ? zone : state).used(),
                               zone_full ? *zone_limit : state.limit.total_weight());
  if (zone_full) text += " in zone " + name_text(asked.zone);
  if (asked.weight > 1) text += formatted(", and {} needed", asked.weight);
  const auto oldest = std::ranges::max_element(holders, {}, &PermitHolder::age);
  if (oldest == holders.end()) return text;
  return text + ", the oldest by " + process_text(oldest->info) + ", " + age_text(oldest->age);
}

std::string waiting_text(const std::string& name, const PermitWait& wait,
                         const PermitOptions& asked) {
  const std::string text =
      formatted("waiting for {}: {}", name_text(name),
                wait.store_full ? "the store is full (NOSPACE)" : obstacle_text(wait.state, asked));
  if (wait.position <= 0) return text + "; joining the queue";
  return formatted("{}; you are {}{}", text, ordinal(wait.position),
                   wait.within_zone ? " in zone " + name_text(asked.zone) : "");
}

}  // namespace conclave::runner
