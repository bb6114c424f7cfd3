#include "conclave/runner/health/health_check.h"

#include <condition_variable>
#include <mutex>

namespace conclave {

std::jthread HealthCheck::start(Tell tell) const {
  return std::jthread(
      [this, tell = std::move(tell)](const std::stop_token& stop) { run(tell, stop); });
}

void HealthCheck::run(const Tell& tell, const std::stop_token& stop) const {
  HealthCount count(pace_.rise, pace_.fall);
  std::mutex mutex;
  std::condition_variable_any never;
  while (!stop.stop_requested()) {
    const Result<void> result = check_(stop);
    if (stop.stop_requested()) return;
    if (count.add(result.has_value())) {
      tell(count.state(), result ? std::string() : result.error().message);
    }
    std::unique_lock lock(mutex);
    never.wait_for(lock, stop, pace_.interval, [] { return false; });
  }
}

}  // namespace conclave
