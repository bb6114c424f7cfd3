#include "conclave/store/guests.h"

#include <utility>

#include "conclave/store/store.h"

namespace conclave::guests {
namespace {

thread_local LateRings* late_rings = nullptr;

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

Bell::Bell(Executor& executor) : host_(dynamic_cast<Host*>(&executor)) {}

void Bell::ring() {
  {
    const std::lock_guard lock(mutex_);
    has_rung_ = true;
    if (!std::exchange(has_sleeper_, false)) return;
    if (host_ != nullptr) host_->count_sleepers(-1);
  }
  if (late_rings != nullptr) return late_rings->bells_.push_back(shared_from_this());
  wake_.notify_one();
}

void Bell::wait(std::optional<Duration> timeout) {
  if (host_ != nullptr && !has_rung_) host_->work_until(has_rung_);
  std::unique_lock lock(mutex_);
  if (!has_rung_) {
    has_sleeper_ = true;
    if (host_ != nullptr) host_->count_sleepers(+1);
    const auto has_rung = [this] { return has_rung_.load(); };
    if (timeout) {
      wake_.wait_for(lock, *timeout, has_rung);
    } else {
      wake_.wait(lock, has_rung);
    }
    if (std::exchange(has_sleeper_, false) && host_ != nullptr) host_->count_sleepers(-1);
  }
  has_rung_ = false;
}

LateRings::LateRings() : outer_(std::exchange(late_rings, this)) {}

LateRings::~LateRings() {
  late_rings = outer_;
  for (const std::shared_ptr<Bell>& bell : bells_) bell->wake_.notify_one();
}

}  // namespace conclave::guests
