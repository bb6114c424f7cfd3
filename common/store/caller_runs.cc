#include "conclave/store/caller_runs.h"

#include <utility>

#include "conclave/store/store.h"

namespace conclave::caller_runs {
namespace {

thread_local DeferredWakeups* deferred_wakeups = nullptr;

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

Wakeup::Wakeup(Executor& executor) : loop_(dynamic_cast<CallerRunsExecutor*>(&executor)) {}

void Wakeup::notify() {
  {
    const std::lock_guard lock(mutex_);
    is_notified_ = true;
    if (!std::exchange(has_sleeper_, false)) return;
    if (loop_ != nullptr) loop_->count_sleepers(-1);
  }
  if (deferred_wakeups != nullptr) return deferred_wakeups->wakeups_.push_back(shared_from_this());
  wake_.notify_one();
}

void Wakeup::wait(std::optional<Duration> timeout) {
  if (loop_ != nullptr && !is_notified_) loop_->work_until(is_notified_);
  std::unique_lock lock(mutex_);
  if (!is_notified_) {
    has_sleeper_ = true;
    if (loop_ != nullptr) loop_->count_sleepers(+1);
    const auto is_notified = [this] { return is_notified_.load(); };
    if (timeout) {
      wake_.wait_for(lock, *timeout, is_notified);
    } else {
      wake_.wait(lock, is_notified);
    }
    if (std::exchange(has_sleeper_, false) && loop_ != nullptr) loop_->count_sleepers(-1);
  }
  is_notified_ = false;
}

DeferredWakeups::DeferredWakeups() : outer_(std::exchange(deferred_wakeups, this)) {}

DeferredWakeups::~DeferredWakeups() {
  deferred_wakeups = outer_;
  for (const std::shared_ptr<Wakeup>& wakeup : wakeups_) wakeup->wake_.notify_one();
}

}  // namespace conclave::caller_runs
