#include "conclave/election/leader_cache.h"

#include <mutex>
#include <utility>

#include "conclave/election/leader_cache_machine.h"
#include "conclave/machine/driver.h"
#include "conclave/session/await.h"

namespace conclave {

// Runs a LeaderCacheMachine on the executor, and lets any thread read the latest view.
class LeaderCache::Core final : public machine::Driver<Core> {
 public:
  Core(Store& store, const std::string& name, bool with_state)
      : Driver(store), machine_(name, with_state, store.key_namespace()) {}

  void start() {
    machine_.start(present());
    run();
  }

  LeaderView view() const {
    const std::lock_guard lock(mutex_);
    LeaderView view = view_;
    view.current = view.current && present() < stale_at_;
    return view;
  }

  void await_change(const LeaderView& seen, const AsyncOptions& options, Handler<LeaderView> done) {
    const auto attempt = [this, seen, done] {
      LeaderView now = view();
      const bool differs = now.leader != seen.leader || now.state != seen.state ||
                           now.current != seen.current ||
                           now.problem.has_value() != seen.problem.has_value();
      if (differs) done(std::move(now));
      return differs;
    };
    add_wait({options.stop, options.deadline, attempt, std::move(done)});
  }

 private:
  friend Driver;
  election::LeaderCacheMachine& machine() { return machine_; }
  void before_answer() { machine_.on_cluster(present(), store().cluster_id()); }
  void after_actions() {
    LeaderView view = machine_.view();
    const std::lock_guard lock(mutex_);
    view_ = std::move(view);
    stale_at_ = machine_.stale_at();
  }

  election::LeaderCacheMachine machine_;
  mutable std::mutex mutex_;
  LeaderView view_;     // under mutex_
  Instant stale_at_{};  // under mutex_
};

Result<LeaderCache> LeaderCache::open(Store& store, const std::string& name,
                                      const LeaderCacheOptions& options,
                                      const std::stop_token& stop) {
  const Instant deadline = options.open_timeout.deadline_from(store.executor().now());
  LeaderCache cache(store, name, options);
  LeaderView view;
  while (!view.current) {
    if (view.problem && !machine::is_transient(view.problem->code)) return *view.problem;
    Result<LeaderView> next = cache.next(view, stop, deadline);
    if (!next && next.error().code != Errc::timed_out) return next.error();
    if (!next) {
      return view.problem.value_or(Error{Errc::timed_out, "no answer from the cluster in time"});
    }
    view = *std::move(next);
  }
  return cache;
}

LeaderCache::LeaderCache(Store& store, const std::string& name, const LeaderCacheOptions& options)
    : core_(std::make_shared<Core>(store, name, options.with_state)) {
  store.executor().post([core = core_] { core->start(); });
}

LeaderCache& LeaderCache::operator=(LeaderCache&& other) noexcept {
  LeaderCache former(std::move(other));
  std::swap(core_, former.core_);
  return *this;
}

LeaderCache::~LeaderCache() {
  Core::stop_later(std::move(core_));
}

LeaderView LeaderCache::view() const {
  return core_->view();
}

Result<LeaderView> LeaderCache::next(const LeaderView& seen, const std::stop_token& stop,
                                     std::optional<Instant> deadline) const {
  const auto begin = [core = core_, seen, stop, deadline](Handler<LeaderView> done) {
    core->await_change(seen, {.stop = stop, .deadline = deadline}, std::move(done));
  };
  return session::await<Result<LeaderView>>(
      core_->executor(), begin, {.deadline = deadline.value_or(Instant::max()), .stop = stop});
}

void LeaderCache::async_next(LeaderView seen, AsyncOptions options,
                             Handler<LeaderView> done) const {
  if (!core_->executor().runs_here()) return done(forked_child_error());
  core_->executor().post([core = core_, seen = std::move(seen), options = std::move(options),
                          done = std::move(done)] { core->await_change(seen, options, done); });
}

}  // namespace conclave
