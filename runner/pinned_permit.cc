#include "conclave/runner/pinned_permit.h"

#include <utility>
#include <variant>

#include "conclave/runner/guardian/notice.h"
#include "conclave/session/await.h"
#include "conclave/session/store_calls.h"

namespace conclave::runner {
namespace {

// Well below the time for which the machine holds a copy of the checkpoint back.
constexpr auto kTendEvery = std::chrono::milliseconds(250);

bool may_pass(const Error& error) {
  return machine::is_transient(error.code) || machine::is_store_full(error);
}

void wait_for_stop(const std::stop_token& stop, Duration most) {
  std::mutex mutex;
  std::condition_variable_any never;
  std::unique_lock lock(mutex);
  never.wait_for(lock, stop, most, [] { return false; });
}

void hold_until_lost(const Lock& lock, const std::stop_token& stop) {
  std::stop_source either;
  const auto wake = [&either] { either.request_stop(); };
  const std::stop_callback lost(lock.lost(), wake);
  const std::stop_callback stopped(stop, wake);
  while (!either.stop_requested()) wait_for_stop(either.get_token(), std::chrono::hours(1));
}

}  // namespace

PinnedPermit::PinnedPermit(Store& store, const PinDirectory& directory, PinnedRun run,
                           std::string what, bool quiet)
    : store_(store),
      directory_(directory),
      what_(std::move(what)),
      quiet_(quiet),
      checkpoint_path_(directory.checkpoint_path(run)),
      lock_name_(semaphore::Keys(run.name).user_lock(run.holder.id)),
      run_(std::move(run)) {}

PinnedPermit::~PinnedPermit() {
  tender_ = {};
  queuer_ = {};
  if (!keeper_) return;
  static_cast<void>(session::await<Result<void>>(store_.executor(), [this](const auto& done) {
    std::exchange(keeper_, nullptr)->stop();
    done({});
  }));
}

Result<void> PinnedPermit::hear(const PinFact& fact) {
  if (const auto* held = std::get_if<PinHeld>(&fact)) {
    run_.holder = held->run.holder;
    run_.limit = held->run.limit;
    held_ = true;
    if (Result<void> saved = directory_.save(run_); !saved) return saved;
    if (held->checkpoint) return write_pinned_checkpoint(checkpoint_path_, *held->checkpoint);
  } else if (const auto* trouble = std::get_if<PinTrouble>(&fact)) {
    if (!trouble_ && !quiet_) {
      try_to_tell("conclave: " + what_ + " is pinned, and stays held while the store is of no " +
                  "use (" + trouble->error.message + ")");
    }
    trouble_ = trouble->error;
  } else if (const auto* taken = std::get_if<PinTaken>(&fact)) {
    taken_ = taken->why;
  } else if (std::holds_alternative<PinReinstated>(fact)) {
    try_to_tell("conclave: the store had lost " + what_ + ", and has it again");
  } else if (std::holds_alternative<PinRecorded>(fact)) {
    recorded_ = true;
  } else if (std::exchange(trouble_, std::nullopt) && !quiet_) {
    try_to_tell("conclave: the store is back");
  }
  return {};
}

Result<void> PinnedPermit::pass_checkpoint() {
  Result<std::optional<std::string>> bytes = read_pinned_checkpoint(checkpoint_path_);
  // A run that has just been admitted has no file yet.
  if (!bytes && bytes.error().code == Errc::not_held) return {};
  if (!bytes) return bytes.error();
  if (*bytes == checkpoint_) return {};
  checkpoint_ = *std::move(bytes);
  if (!keeper_ || !checkpoint_) return {};
  store_.executor().post([keeper = keeper_, copy = *checkpoint_] { keeper->set_checkpoint(copy); });
  return {};
}

Result<void> PinnedPermit::tend(const std::stop_token& stop) {
  std::vector<PinFact> facts;
  {
    std::unique_lock lock(mutex_);
    heard_.wait_for(lock, stop, kTendEvery, [this] { return !facts_.empty(); });
    facts.swap(facts_);
  }
  Result<void> result;
  for (const PinFact& fact : facts) {
    if (Result<void> heard = hear(fact); !heard) result = std::move(heard);
  }
  return result;
}

template <class Done>
Result<void> PinnedPermit::tend_until(const std::stop_token& stop, Instant deadline, Done done) {
  while (!done() && !taken_ && !recorded_) {
    if (stop.stop_requested()) return Error{Errc::cancelled, "the wait was interrupted"};
    if (trouble_ && !may_pass(*trouble_)) return *trouble_;
    if (store_.executor().now() >= deadline) {
      return Error{Errc::unavailable, trouble_ ? trouble_->message : "no answer from the store"};
    }
    // A result reaches the store also while the disk is full.
    if (Result<void> tended = tend(stop); !tended && !run_.result) return tended;
  }
  return {};
}

Result<bool> PinnedPermit::take_up(const std::stop_token& stop, Instant deadline) {
  if (Result<void> read = pass_checkpoint(); !read) return read.error();
  keeper_ = std::make_shared<PinKeeper>(
      store_, PinMachine(run_, HolderInfo::of_this_process(run_.holder.info.label), checkpoint_),
      [this](PinFact fact) {
        const bool taken = std::holds_alternative<PinTaken>(fact);
        {
          const std::lock_guard lock(mutex_);
          facts_.push_back(std::move(fact));
        }
        heard_.notify_all();
        if (taken) lost_.request_stop();
      });
  store_.executor().post([keeper = keeper_] { keeper->start(); });
  const Result<void> known = tend_until(stop, deadline, [this] { return held_ && !run_.result; });
  if (!known) return known.error();
  if (recorded_) {
    try_to_tell("conclave: the store has the result of the last run under " + what_);
    if (Result<void> settled = settle_recorded(); !settled) return settled.error();
    return false;
  }
  const Result<void> held = check_held();
  if (!held && held.error().code != Errc::not_held) return held.error();
  first_holder_ = run_.holder;
  return held.has_value();
}

void PinnedPermit::use(Lock lock, const SessionOptions& options) {
  tender_ = std::jthread([this](const std::stop_token& stop) {
    for (bool told = false; !stop.stop_requested();) {
      Result<void> tended = tend(stop);
      if (tended) tended = pass_checkpoint();
      if (!tended && !std::exchange(told, true)) try_to_tell("conclave: " + tended.error().message);
    }
  });
  queuer_ =
      std::jthread([this, first = std::move(lock), options](const std::stop_token& stop) mutable {
        stand_in_queue(std::move(first), options, stop);
      });
}

void PinnedPermit::stand_in_queue(Lock lock, const SessionOptions& options,
                                  const std::stop_token& stop) {
  hold_until_lost(lock, stop);
  while (!stop.stop_requested()) {
    if (Result<Session> session = Session::open(store_, options, stop)) {
      const Result<Lock> next =
          Mutex(*session, lock_name_, {.label = first_holder_.info.label}).acquire(stop);
      if (next) hold_until_lost(*next, stop);
    }
    wait_for_stop(stop, std::chrono::seconds(1));
  }
}

Result<void> PinnedPermit::settle_recorded() {
  if (run_.result && run_.result->frees) return directory_.remove(run_);
  run_.result.reset();
  return directory_.save(run_);
}

Result<void> PinnedPermit::finish(const RunResult& result, const std::stop_token& stop) {
  tender_ = {};
  run_.result = result;
  for (const Result<void>& done : {pass_checkpoint(), directory_.save(run_)}) {
    if (!done) try_to_tell("conclave: " + done.error().message);
  }
  store_.executor().post([keeper = keeper_, result] { keeper->finish(result); });
  if (trouble_ && !may_pass(*trouble_)) trouble_.reset();
  if (trouble_) try_to_tell("conclave: waiting for the store, to record the result");
  if (Result<void> over = tend_until(stop, Instant::max(), [] { return false; }); !over) {
    return over;
  }
  if (!recorded_) return check_held();
  if (const Result<void> settled = settle_recorded(); !settled) {
    try_to_tell("conclave: " + settled.error().message);
  }
  return {};
}

Result<void> PinnedPermit::check_held() {
  if (!lost_.stop_requested() && !taken_) return {};
  tender_ = {};
  while (!taken_) static_cast<void>(tend({}));
  // The receipt goes last: without it, a file that is left would bring the permit back.
  if (Result<void> removed = directory_.remove(run_); !removed) return removed;
  Txn txn;
  txn.success.emplace_back(
      Delete{.key = semaphore::Keys(run_.name).receipt(run_.holder.id, run_.holder.pin)});
  static_cast<void>(session::commit(store_, std::move(txn)));
  return Error{Errc::not_held, taken_.value_or("")};
}

}  // namespace conclave::runner
