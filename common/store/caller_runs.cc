#include "conclave/store/caller_runs.h"

#include <cerrno>
#include <chrono>
#include <ctime>
#include <utility>

#include "conclave/base/timeout.h"
#include "conclave/store/store.h"

namespace conclave::caller_runs {
namespace {

thread_local DeferredWakeups* deferred_wakeups = nullptr;

timespec monotonic_time_in(Timeout timeout) {
  const Duration time = std::chrono::steady_clock::now().time_since_epoch() + timeout.length();
  return {.tv_sec = static_cast<time_t>(time / std::chrono::seconds(1)),
          .tv_nsec = static_cast<long>((time % std::chrono::seconds(1)).count())};
}

}  // namespace

void run_or_post(Store& store, Executor::Task task) {
  Executor& executor = store.executor();
  auto* loop = dynamic_cast<CallerRunsExecutor*>(&executor);
  if (loop != nullptr && loop->is_own_store(store)) return loop->run_or_post(std::move(task));
  executor.post(std::move(task));
}

void post_to_own_thread(Executor& executor, Executor::Task task) {
  if (auto* loop = dynamic_cast<CallerRunsExecutor*>(&executor)) {
    return loop->post_to_own_thread(std::move(task));
  }
  executor.post(std::move(task));
}

void request_stop(Executor& executor, std::stop_source source) {
  if (auto* loop = dynamic_cast<CallerRunsExecutor*>(&executor)) {
    return loop->call_user([source = std::move(source)]() mutable { source.request_stop(); });
  }
  source.request_stop();
}

Wakeup::Wakeup(Executor& executor) : loop_(dynamic_cast<CallerRunsExecutor*>(&executor)) {
  ::sem_init(&wake_, 0, 0);
}

void Wakeup::notify() {
  {
    const std::lock_guard lock(mutex_);
    is_notified_ = true;
    if (!std::exchange(has_sleeper_, false)) return;
    if (loop_ != nullptr) loop_->count_sleepers(-1);
  }
  if (deferred_wakeups != nullptr) return deferred_wakeups->wakeups_.push_back(shared_from_this());
  ::sem_post(&wake_);
}

void Wakeup::wait(std::optional<Duration> timeout) {
  if (loop_ != nullptr && !is_notified_) loop_->work_until(is_notified_);
  std::unique_lock lock(mutex_);
  if (!is_notified_) {
    has_sleeper_ = true;
    if (loop_ != nullptr) loop_->count_sleepers(+1);
    lock.unlock();
    const timespec end = monotonic_time_in(timeout.value_or(Duration::max()));
    // An earlier wait that timed out may have left the semaphore posted.
    while ((::sem_clockwait(&wake_, CLOCK_MONOTONIC, &end) == 0 || errno == EINTR) &&
           !is_notified_) {
    }
    lock.lock();
    if (std::exchange(has_sleeper_, false) && loop_ != nullptr) loop_->count_sleepers(-1);
  }
  is_notified_ = false;
}

DeferredWakeups::DeferredWakeups() : outer_(std::exchange(deferred_wakeups, this)) {}

DeferredWakeups::~DeferredWakeups() {
  deferred_wakeups = outer_;
  for (const std::shared_ptr<Wakeup>& wakeup : wakeups_) ::sem_post(&wakeup->wake_);
}

}  // namespace conclave::caller_runs
