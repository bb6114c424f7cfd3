#pragma once

#include <chrono>
#include <functional>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>

#include "conclave/base/result.h"
#include "conclave/registry/health_count.h"

namespace conclave {

// Repeats a check on a thread of its own, and tells when HealthCount changes its verdict.
class HealthCheck {
 public:
  struct Pace {
    int rise = 1;
    int fall = 3;
    std::chrono::milliseconds interval{1000};  // from the end of one check to the next
  };
  // One check, such as a Probe. It has its own time-out, and returns soon after a stop request.
  using Check = std::function<Result<void>(const std::stop_token& stop)>;
  // Called on the check's thread whenever the state changes, with the last failure.
  using Tell = std::function<void(HealthCount::State, const std::string& failure)>;

  HealthCheck(Pace pace, Check check) : pace_(pace), check_(std::move(check)) {}

  // Checks at once, and goes on until the returned thread is asked to stop. This object must
  // outlive it. Each start begins in the state `unknown`; only one may run at a time.
  std::jthread start(Tell tell) const;

 private:
  void run(const Tell& tell, const std::stop_token& stop) const;

  Pace pace_;
  Check check_;
};

}  // namespace conclave
