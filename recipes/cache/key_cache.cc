#include "conclave/cache/key_cache.h"

#include <algorithm>
#include <atomic>
#include <functional>
#include <mutex>
#include <utility>

#include "conclave/base/os/condition_variable.h"
#include "conclave/base/stop.h"
#include "conclave/cache/cache_machine.h"
#include "conclave/machine/driver.h"
#include "conclave/machine/own_thread.h"
#include "conclave/machine/wait_until.h"

namespace conclave {

// Runs the machine on the executor, and lets any thread read its state.
class KeyCache::Core final : public machine::Driver<Core> {
 public:
  Core(Store& store, const machine::FollowOptions& options, bool in_background)
      : Driver(store), machine_(options), in_background_(in_background) {}

  Instant opened_at() const { return opened_at_; }
  bool is_news(const cache::State& state, const KeyView& seen) const {
    const bool is_first = in_background_ && seen.revision() == 0;
    return state.loads > 0 && (is_first || state.view.root_ != seen.root_);
  }

  void start() {
    machine_.start(present());
    run();
  }
  // Any thread may call this. Returns the number that State::synced will reach.
  std::uint64_t begin_sync() {
    const std::uint64_t number = ++syncs_;
    executor().post([self = shared_from_this(), number] {
      self->machine_.sync(self->present(), number);
      self->run();
    });
    return number;
  }
  // Calls `done` as soon as `outcome` returns a result for the state.
  template <class Outcome>
  void async_wait(AsyncOptions options, Handler<KeyView> done, Outcome outcome) {
    machine::ChangeWait wait{.stop = std::move(options.stop), .deadline = options.deadline};
    // The Core owns the wait, so the wait can safely capture a raw `this`.
    wait.attempt = [this, outcome = std::move(outcome), done] {
      const std::optional<Result<KeyView>> result = outcome(state());
      if (result) done(*result);
      return result.has_value();
    };
    wait.fail = std::move(done);
    executor().post([self = shared_from_this(), wait = std::move(wait)]() mutable {
      self->add_wait(std::move(wait));
    });
  }

  cache::State state() const {
    const std::lock_guard lock(mutex_);
    return state_;
  }
  // Blocks until `is_ready` accepts the state, and returns that state.
  template <class Ready>
  Result<cache::State> wait(const std::stop_token& stop, std::optional<Instant> deadline,
                            Ready is_ready) {
    if (!executor().runs_here()) return forked_child_error();
    const EitherStop end(stop, executor().shutdown_token());
    std::unique_lock lock(mutex_);
    if (machine::wait_until(executor(), changed_, lock, end.token(), deadline,
                            [&] { return is_ready(state_); })) {
      return state_;
    }
    if (end.token().stop_requested()) return Error{Errc::cancelled, "the wait was cancelled"};
    return machine::explain_early_timeout<cache::State>(
        executor(), deadline, Error{Errc::timed_out, "no change in time"});
  }

 private:
  friend Driver;
  cache::CacheMachine& machine() { return machine_; }
  void before_answer() { machine_.on_cluster(present(), store().cluster_id()); }
  void after_actions() {
    // The former view is freed after the lock is released, because that can take long.
    cache::State other = machine_.state();
    const std::lock_guard lock(mutex_);
    std::swap(state_, other);
    changed_.notify_all();
  }

  cache::CacheMachine machine_;
  const bool in_background_;
  const Instant opened_at_ = executor().now();
  std::atomic<std::uint64_t> syncs_ = 0;
  mutable std::mutex mutex_;
  StoppableConditionVariable changed_;
  cache::State state_;  // under mutex_
};

Result<KeyCache> KeyCache::open(Store& store, const KeyCacheOptions& options,
                                const std::stop_token& stop) {
  if (options.key.empty() && !options.prefix) {
    return Error{Errc::invalid_argument, "key must not be empty, unless it is a prefix"};
  }
  Executor& executor = store.executor();
  if (!executor.runs_here()) return forked_child_error();
  machine::FollowOptions follow{.key = options.key};
  if (options.prefix) follow = machine::FollowOptions::of_prefix(options.key);
  follow.page_size = cache::kPageKeysMax;
  follow.retries_refusals = true;
  KeyCache opened(std::make_shared<Core>(store, follow, options.in_background));
  executor.post([core = opened.core_] { core->start(); });
  if (options.in_background) return opened;

  const Result<cache::State> waited = opened.core_->wait(
      stop, options.open_timeout.deadline_from(executor.now()),
      [](const cache::State& state) { return state.loads > 0 || state.is_refused(); });
  if (!waited && waited.error().code != Errc::timed_out) return waited.error();
  const cache::State state = waited ? *waited : opened.core_->state();
  if (state.loads > 0) return opened;
  Error error =
      state.problem.value_or(Error{Errc::timed_out, "no answer from the cluster in time"});
  error.message = "cannot read \"" + options.key + "\": " + error.message;
  return error;
}

KeyCache::KeyCache(std::shared_ptr<Core> core) : core_(std::move(core)) {}

KeyCache& KeyCache::operator=(KeyCache&& other) noexcept {
  KeyCache former(std::move(other));
  std::swap(core_, former.core_);
  return *this;
}

KeyCache::~KeyCache() {
  Core::stop_later(std::move(core_));
}

std::optional<KeyValue> KeyCache::get(std::string_view key) const {
  const KeyView newest = view();
  const KeyValue* found = newest.find(key);
  return found != nullptr ? std::optional(*found) : std::nullopt;
}

KeyView KeyCache::view() const {
  cache::State state = core_->state();
  if (state.loads == 0) throw Failure({Errc::unavailable, "the keys have not been read yet"});
  return std::move(state.view);
}

KeyCacheStatus KeyCache::status() const {
  const Duration silence_max = 2 * machine::FollowOptions().probe_interval;
  const cache::State state = core_->state();
  const Duration age = core_->executor().now() - std::max(state.answered_at, core_->opened_at());
  const bool is_recent = age < silence_max;
  return {.current = state.is_watching && !state.problem && is_recent,
          .age = std::chrono::duration_cast<std::chrono::milliseconds>(age),
          .problem = state.problem,
          .reloads = std::max<std::uint64_t>(state.loads, 1) - 1,
          .loaded = state.loads != 0};
}

Result<KeyView> KeyCache::next(const KeyView& seen, const std::stop_token& stop,
                               std::optional<Instant> deadline) const {
  const Result<cache::State> changed = core_->wait(
      stop, deadline, [&](const cache::State& state) { return core_->is_news(state, seen); });
  if (!changed) return changed.error();
  return changed->view;
}

void KeyCache::async_next(KeyView seen, AsyncOptions options, Handler<KeyView> done) const {
  if (!core_->executor().runs_here()) return done(forked_child_error());
  core_->async_wait(std::move(options), std::move(done),
                    [core = core_.get(), seen = std::move(seen)](const cache::State& state) {
                      return core->is_news(state, seen) ? std::optional(Result(state.view))
                                                        : std::nullopt;
                    });
}

Result<KeyView> KeyCache::sync(const std::stop_token& stop, std::optional<Instant> deadline) const {
  if (!core_->executor().runs_here()) return forked_child_error();
  if (machine::is_own_thread(core_->executor())) return own_thread_error();
  const std::uint64_t number = core_->begin_sync();
  const auto has_ended = [&](const cache::State& state) {
    return state.sync_result(number).has_value();
  };
  const Result<cache::State> ended = core_->wait(stop, deadline, has_ended);
  if (ended) return ended->sync_result(number).value();
  if (ended.error().code != Errc::timed_out) return ended.error();
  return Error{Errc::timed_out, "the cache has not caught up with the cluster in time"};
}

void KeyCache::async_sync(AsyncOptions options, Handler<KeyView> done) const {
  if (!core_->executor().runs_here()) return done(forked_child_error());
  core_->async_wait(std::move(options), std::move(done),
                    std::bind_back(&cache::State::sync_result, core_->begin_sync()));
}

}  // namespace conclave
