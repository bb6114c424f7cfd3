#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>

#include "conclave/base/result.h"
#include "conclave/cli/registry/probe.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/registry/health_count.h"
#include "conclave/runner/guardian/guarded_command.h"

namespace conclave::cli {

// The repeated check of `conclave register --check`, on a thread of its own: it probes an address,
// or runs a shell line, which has to succeed.
class HealthCheck {
 public:
  // Forks a process for a shell line. So call it while this process has only one thread, and before
  // forking the command's guardian, which otherwise could not notice at once that this process was
  // killed. Returns nullopt without --check. Errors: invalid_argument, naming the flag; io if the
  // kernel refuses.
  static Result<std::optional<HealthCheck>> prepare(const Invocation& invocation);

  // `tell` is called on the check's thread whenever the state changes, with the last failure.
  using Tell = std::function<void(HealthCount::State, const std::string& failure)>;
  // Checks until the returned thread is asked to stop. This object must outlive it.
  std::jthread start(Tell tell);

 private:
  HealthCheck() = default;
  void run(const Tell& tell, const std::stop_token& stop);
  Result<void> check(const std::stop_token& stop);

  std::optional<ProbeTarget> target_{};
  std::optional<GuardedCommand> line_{};
  int rise_ = 1;
  int fall_ = 1;
  std::chrono::milliseconds interval_{};
  std::chrono::milliseconds timeout_{};
};

}  // namespace conclave::cli
