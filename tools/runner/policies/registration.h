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
};

// `conclave register`: announces the instance until COMMAND ends or, without COMMAND, until a
// signal comes. Unlike a command under a lock, COMMAND runs on while the store is unreachable.
Result<Outcome> run_registered(const SupervisorOptions& options,
                               const RegistrationRequest& request);

// Says on stderr if clients will hardly reach an instance at `address`, which must be valid. A
// wildcard is no error: it works where all clients run on the same machine.
void warn_of_unreachable(const std::string& address);

}  // namespace conclave::runner
