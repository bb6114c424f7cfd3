#pragma once

#include <cstdint>
#include <string>

#include "conclave/base/result.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/runner/permit/semaphore_policy.h"

namespace conclave::cli {

struct SemaphoreFlags {
  enum class Action : std::uint8_t {
    run,
    list,  // lists all semaphores, for --status without a NAME
    status,
    watch,
    set_limit,
    release,
    freeze,
    unfreeze,
    forget,
    remove,
  };
  Action action = Action::run;
  // The options for `run`. The other actions use only the semaphore's name and limit.
  runner::SemaphoreRunOptions options{};
  std::string value{};  // the id to release or forget, or the reason to freeze
  bool json = false;
  bool force = false;  // true for --release --force
};

// Parses the command line of `conclave semaphore`. Errors: invalid_argument, naming the flag.
Result<SemaphoreFlags> semaphore_flags(const Arguments& arguments);

int run_semaphore(const Arguments& arguments);

}  // namespace conclave::cli
