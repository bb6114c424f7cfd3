#include "conclave/store/guests.h"

#include <utility>

#include "conclave/store/store.h"

namespace conclave::guests {
namespace {

thread_local DeferredWakeups* deferred_wakeups = nullptr;

}  // namespace

void run_or_post(Store& store, Executor::Task task) {
  Executor& executor = store.executor();
  auto* host = dynamic_cast<Host*>(&executor);
  if (host != nullptr && host->is_own_store(store)) return host->run_or_post(std::move(task));
  executor.post(std::move(task));
}

void post_to_own_thread(Executor& executor, Executor::Task task) {
  if (auto* host = dynamic_cast<Host*>(&executor)) return host->post_to_own_thread(std::move(task));
  executor.post(std::move(task));
}

void request_stop(Executor& executor, std::stop_source source) {
  if (auto* host = dynamic_cast<Host*>(&executor)) {
    return host->call_user([source = std::move(source)]() mutable { source.request_stop(); });
  }
  source.request_stop();
}

Wakeup::Wakeup(Executor& executor) : host_(dynamic_cast<Host*>(&executor)) {}

void Wakeup::notify() {
  {
    const std::lock_guard lock(mutex_);
    is_notified_ = true;
    if (!std::exchange(has_sleeper_, false)) return;
    if (host_ != nullptr) host_->count_sleepers(-1);
  }
  if (deferred_wakeups != nullptr) return deferred_wakeups->wakeups_.push_back(shared_from_this());
  wake_.notify_one();
}

void Wakeup::wait(std::optional<Duration> timeout) {
  if (host_ != nullptr && !is_notified_) host_->work_until(is_notified_);
  std::unique_lock lock(mutex_);
  if (!is_notified_) {
    has_sleeper_ = true;
    if (host_ != nullptr) host_->count_sleepers(+1);
    const auto is_notified = [this] { return is_notified_.load(); };
    if (timeout) {
      wake_.wait_for(lock, *timeout, is_notified);
    } else {
      wake_.wait(lock, is_notified);
    }
    if (std::exchange(has_sleeper_, false) && host_ != nullptr) host_->count_sleepers(-1);
  }
  is_notified_ = false;
}

DeferredWakeups::DeferredWakeups() : outer_(std::exchange(deferred_wakeups, this)) {}

DeferredWakeups::~DeferredWakeups() {
  deferred_wakeups = outer_;
  for (const std::shared_ptr<Wakeup>& wakeup : wakeups_) wakeup->wake_.notify_one();
}

}  // namespace conclave::guests
