#pragma once

#include <chrono>
#include <string>

#include "conclave/registry/instance.h"
#include "conclave/registry/other_forms.h"
#include "conclave/runner/health/check_options.h"
#include "conclave/runner/supervisor/supervisor.h"

namespace conclave::runner {

struct RegistrationRequest {
  Instance instance{};  // must be valid
  OtherForms forms{};
  CheckOptions check{};
  std::chrono::milliseconds drain{3000};
  bool checks_address = false;  // the default check, at the pace of `check`
};

// `conclave register`: announces the instance until COMMAND ends or, without COMMAND, until a
// signal comes. Unlike a command under a lock, COMMAND runs on while the store is unreachable.
Result<Outcome> run_registered(const SupervisorOptions& options,
                               const RegistrationRequest& request);

// `address` must be valid. Errors: invalid_argument: clients cannot reach an instance there.
Result<void> check_reachable(const std::string& address);
// Prints the error of check_reachable() on stderr.
void warn_of_unreachable(const std::string& address);

}  // namespace conclave::runner
