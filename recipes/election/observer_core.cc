#include "conclave/election/observer_core.h"

#include <utility>

#include "conclave/machine/wait_until.h"

namespace conclave::election {
namespace {

constexpr std::size_t kChangesMax = 1000;

}  // namespace

ObserverCore::ObserverCore(Store& store, std::string name, std::int64_t after)
    : Driver(store), machine_(std::move(name), after) {}

void ObserverCore::start() {
  if (stopped()) return;
  machine_.start(executor().now());
  run();
}

void ObserverCore::report(Changed changed) {
  const std::lock_guard lock(mutex_);
  changes_.push_back(std::move(changed.change));
  if (changes_.size() >= kChangesMax && !full_) {
    full_ = true;
    machine_.pause();
  }
  arrived_.notify_all();
}

void ObserverCore::report(ObserverFailed failed) {
  const std::lock_guard lock(mutex_);
  error_ = std::move(failed.error);
  arrived_.notify_all();
}

Result<LeaderChange> ObserverCore::next(const std::stop_token& stop,
                                        std::optional<Instant> deadline) {
  if (!executor().runs_here()) return forked_child_error();
  std::unique_lock lock(mutex_);
  const bool told = machine::wait_until(executor(), arrived_, lock, stop, deadline,
                                        [this] { return !changes_.empty() || error_.has_value(); });
  if (!told && stop.stop_requested()) {
    return Error{Errc::cancelled, "the observation was cancelled"};
  }
  if (!told) return Error{Errc::timed_out, "no change in time"};
  if (changes_.empty()) return *error_;
  LeaderChange change = std::move(changes_.front());
  changes_.pop_front();
  if (full_ && changes_.empty()) {
    full_ = false;
    executor().post([self = shared_from_this()] {
      self->machine_.resume();
      self->run();
    });
  }
  return change;
}

}  // namespace conclave::election
