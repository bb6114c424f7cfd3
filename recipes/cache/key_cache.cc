#include "conclave/cache/key_cache.h"

#include <algorithm>
#include <mutex>
#include <utility>
#include <variant>

#include "conclave/base/os/condition_variable.h"
#include "conclave/machine/driver.h"
#include "conclave/machine/prefix_follower.h"
#include "conclave/machine/wait_until.h"

namespace conclave {
namespace cache {

constexpr std::int64_t kPageKeysMax = 5000;
constexpr std::int64_t kPageBytes = std::int64_t{1} << 20;

struct State {
  KeyView view;
  std::uint64_t loads = 0;
  bool is_watching = false;
  Instant answered_at = Instant::min();
  std::optional<Error> problem;
};

// Applies a PrefixFollower's updates to a view.
class CacheMachine final : public machine::FollowingMachine<> {
 public:
  explicit CacheMachine(machine::FollowOptions options) : FollowingMachine(std::move(options)) {}

  void on_cluster(Instant now, std::uint64_t id) { follower_.on_cluster(now, id); }
  // A page has to arrive within a request's time, so its number of keys follows their size.
  // NOLINTNEXTLINE(bugprone-derived-method-shadowing-base-method): the driver knows this class
  void on_get(Instant now, std::uint64_t request, const Result<GetResult>& answer) {
    if (!answer) {
      page_keys_ = std::max<std::int64_t>(page_keys_ / 4, 1);
    } else if (!answer->kvs.empty()) {
      std::int64_t bytes = 1;
      for (const KeyValue& kv : answer->kvs) bytes += std::ssize(kv.key) + std::ssize(kv.value);
      page_keys_ =
          std::clamp<std::int64_t>(kPageBytes * std::ssize(answer->kvs) / bytes, 1, kPageKeysMax);
    }
    FollowingMachine::on_get(now, request, answer);
  }
  Instant timer() const { return follower_.timer(); }
  const State& state() const { return state_; }

 private:
  void take_updates(Instant now) override {
    FollowingMachine::take_updates(now);
    for (Action& action : actions_) {
      auto* read = std::get_if<machine::SendGet>(&action);
      if (read != nullptr && !state_.is_watching) {
        read->get.limit = std::min(read->get.limit, page_keys_);
      }
      if (std::holds_alternative<machine::StartWatch>(action)) state_.is_watching = true;
      if (std::holds_alternative<machine::StopWatch>(action)) state_.is_watching = false;
    }
    state_.answered_at = follower_.answered_at();
    state_.problem = follower_.problem();
  }
  void take(Instant, const machine::Loaded& loaded) override {
    state_.view = KeyView(loaded.revision, loaded.kvs);
    ++state_.loads;
  }
  void take(Instant, const machine::Advanced& advanced) override {
    for (const Event& event : advanced.events) state_.view = state_.view.after(event);
  }
  void take(Instant, const machine::FollowFailed&) override {}  // problem() has the error

  State state_;
  std::int64_t page_keys_ = 100;
};

}  // namespace cache

// Runs the machine on the executor, and lets any thread read its state.
class KeyCache::Core final : public machine::Driver<Core> {
 public:
  Core(Store& store, machine::FollowOptions options, bool in_background)
      : Driver(store), machine_(std::move(options)), in_background_(in_background) {}

  Instant opened_at() const { return opened_at_; }
  bool is_news(const cache::State& state, const KeyView& seen) const {
    const bool is_first = in_background_ && seen.revision() == 0;
    return state.loads > 0 && (is_first || state.view.root_ != seen.root_);
  }

  void start() {
    machine_.start(present());
    run();
  }
  using Driver::stop;

  cache::State state() const {
    const std::lock_guard lock(mutex_);
    return state_;
  }
  // Blocks until `is_ready` accepts the state, and returns that state.
  template <class Ready>
  Result<cache::State> wait(const std::stop_token& stop, std::optional<Instant> deadline,
                            Ready is_ready) {
    if (!executor().runs_here()) return forked_child_error();
    std::stop_source end;
    const std::stop_callback on_stop(stop, [&end] { end.request_stop(); });
    const std::stop_callback on_shutdown(executor().shutdown_token(),
                                         [&end] { end.request_stop(); });
    std::unique_lock lock(mutex_);
    if (machine::wait_until(executor(), changed_, lock, end.get_token(), deadline,
                            [&] { return is_ready(state_); })) {
      return state_;
    }
    if (end.stop_requested()) return Error{Errc::cancelled, "the wait was cancelled"};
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
  KeyCache opened(std::make_shared<Core>(store, std::move(follow), options.in_background));
  executor.post([core = opened.core_] { core->start(); });
  if (options.in_background) return opened;

  const Result<cache::State> waited = opened.core_->wait(
      stop, options.open_timeout.deadline_from(executor.now()), [](const cache::State& state) {
        return state.loads > 0 || (state.problem && !machine::is_transient(state.problem->code));
      });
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
  if (!core_) return;
  // The task gets the last reference, because a watch must be closed on the executor's thread.
  Executor& executor = core_->executor();
  const std::shared_ptr<void> memory = executor.keep_in_memory();
  executor.post([core = std::move(core_)] { core->stop(); });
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
  machine::ChangeWait wait{.stop = std::move(options.stop), .deadline = options.deadline};
  // The core keeps the wait, so a plain pointer to it is enough.
  wait.attempt = [core = core_.get(), seen = std::move(seen), done] {
    cache::State state = core->state();
    if (!core->is_news(state, seen)) return false;
    done(std::move(state.view));
    return true;
  };
  wait.fail = std::move(done);
  core_->executor().post(
      [core = core_, wait = std::move(wait)]() mutable { core->add_wait(std::move(wait)); });
}

}  // namespace conclave
