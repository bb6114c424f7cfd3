#include "conclave/base/os/condition_variable.h"

#include <algorithm>
#include <ctime>

#include <pthread.h>

namespace conclave {

void ConditionVariable::wait_until(Lock& lock, Clock::time_point deadline) {
  const std::chrono::nanoseconds time = std::max(deadline, Clock::time_point()).time_since_epoch();
  const timespec end{.tv_sec = time / std::chrono::seconds(1),
                     .tv_nsec = (time % std::chrono::seconds(1)).count()};
  ::pthread_cond_clockwait(native_handle(), lock.mutex()->native_handle(), CLOCK_MONOTONIC, &end);
}

void StoppableConditionVariable::notify_one() {
  const std::lock_guard own(mutex_);
  changed_.notify_one();
}

void StoppableConditionVariable::notify_all() {
  const std::lock_guard own(mutex_);
  changed_.notify_all();
}

bool StoppableConditionVariable::wait_once(Lock& lock, const std::stop_token& stop,
                                           Clock::time_point deadline) {
  const std::stop_callback wake(stop, [this] { notify_all(); });
  Lock own(mutex_);
  if (stop.stop_requested() || Clock::now() >= deadline) return false;
  lock.unlock();
  changed_.wait_until(own, deadline);
  own.unlock();
  lock.lock();
  return true;
}

}  // namespace conclave
