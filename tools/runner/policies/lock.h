#pragma once

#include <functional>
#include <string>
#include <vector>

#include "conclave/lock/detached_lock.h"
#include "conclave/runner/supervisor/supervisor.h"

namespace conclave::runner {

struct LockRequest {
  std::vector<std::string> names{};  // NAME, and then those of --also
  std::string label{};
  bool shared = false;
};

// Prints the lock's key, and returns the exit status of printing.
using PrintLock = std::function<int(Client&, const std::string& key)>;

// `conclave lock`. Without COMMAND it calls `print`. Errors: not_held: the lock was lost then.
Result<Outcome> hold_lock(const SupervisorOptions& options, const LockRequest& request,
                          const PrintLock& print);

// `conclave lock --detach`: the lock stays held for the TTL of `options`, unless `print` fails.
Result<Outcome> take_detached_lock(SupervisorOptions options, const LockRequest& request,
                                   const std::function<int(const DetachedLock&)>& print);

// The variables for the COMMAND of a lock or a leadership. `name_variable` gets `name`.
Variables fence_variables(const std::string& key, Fence fence, const std::string& name_variable,
                          const std::string& name);

}  // namespace conclave::runner
