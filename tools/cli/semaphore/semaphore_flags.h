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
    list,  // --status without a NAME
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
  runner::SemaphoreRunOptions options{};  // actions other than `run` use only the name and limit
  std::string value{};                    // the id to release or forget, or the reason to freeze
  bool json = false;
};

// Fails with invalid_argument, naming the flag, if the command line is invalid.
Result<SemaphoreFlags> semaphore_flags(const Arguments& arguments);

int run_semaphore(const Arguments& arguments);

}  // namespace conclave::cli
