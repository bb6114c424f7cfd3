#include "conclave/base/os/stop.h"

#include <algorithm>
#include <chrono>
#include <mutex>

#include <sys/eventfd.h>

#include "conclave/base/os/condition_variable.h"

namespace conclave {

bool sleep_for(Duration length, const std::stop_token& stop) {
  const Instant began = BootClock::now();
  std::mutex unshared;
  std::unique_lock lock(unshared);
  while (!stop.stop_requested()) {
    const Duration left = std::max(length, Duration(0)) - (BootClock::now() - began);
    if (left <= Duration(0)) return true;
    // The condition variable's clock stands still during a suspension, so each wait is short.
    StoppableConditionVariable().wait_for(
        lock, stop, std::min<Duration>(left, std::chrono::minutes(1)), [] { return false; });
  }
  return false;
}

StopEvent::StopEvent(const std::stop_token& token)
    : event_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)), callback_(token, Raise{event_.get()}) {}

void StopEvent::Raise::operator()() const noexcept {
  ::eventfd_write(fd, 1);
}

}  // namespace conclave
