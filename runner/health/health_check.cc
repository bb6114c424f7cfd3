#include "conclave/runner/health/health_check.h"

#include "conclave/base/os/stop.h"

namespace conclave {

std::jthread HealthCheck::start(Tell tell) const {
  return std::jthread(
      [this, tell = std::move(tell)](const std::stop_token& stop) { run(tell, stop); });
}

void HealthCheck::run(const Tell& tell, const std::stop_token& stop) const {
  HealthCount count(pace_.rise, pace_.fall);
  while (!stop.stop_requested()) {
    const Result<void> result = check_(stop);
    if (stop.stop_requested()) return;
    if (count.add(result.has_value())) {
      tell(count.state(), result ? std::string() : result.error().message);
    }
    sleep_for(pace_.interval, stop);
  }
}

}  // namespace conclave
