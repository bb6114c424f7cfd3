#pragma once

#include <chrono>
#include <string>

#include "conclave/registry/instance.h"
#include "conclave/registry/other_forms.h"
#include "conclave/runner/health/check_options.h"
#include "conclave/runner/supervisor/supervisor.h"

namespace conclave::runner {

struct RegistrationRequest {
  Instance instance{};  // the instance to register, which the caller must have validated
  OtherForms forms{};
  CheckOptions check{};
  std::chrono::milliseconds drain{3000};
  bool checks_address = false;  // if true, the health check probes the instance's own address
};

// Implements `conclave register`: announces the instance until COMMAND exits or, without COMMAND,
// until a signal arrives. Unlike under a lock, COMMAND keeps running if the cluster is unreachable.
Result<Outcome> run_registered(const SupervisorOptions& options,
                               const RegistrationRequest& request);

// Fails with invalid_argument if `address` is well-formed but useless to clients, as 0.0.0.0:80 is.
Result<void> check_reachable(const std::string& address);
// Prints a warning on stderr if check_reachable() rejects `address`.
void warn_of_unreachable(const std::string& address);

}  // namespace conclave::runner
