#pragma once

#include <functional>
#include <string>
#include <vector>

#include "conclave/lock/detached_lock.h"
#include "conclave/runner/supervisor/supervisor.h"

namespace conclave::runner {

struct LockRequest {
  std::vector<std::string> names{};  // NAME, followed by the names of --also
  std::string label{};
  bool shared = false;
};

// Prints the lock's key, and returns an exit status that says whether printing worked.
using PrintLock = std::function<int(Client&, const std::string& key)>;

// Implements `conclave lock`. Without COMMAND, it calls `print` and holds the lock until a signal
// arrives. Fails with not_held if the lock is lost meanwhile.
Result<Outcome> hold_lock(const SupervisorOptions& options, const LockRequest& request,
                          const PrintLock& print);

// Implements `conclave lock --detach`. The lock stays held for `options.ttl`, unless `print` fails.
Result<Outcome> take_detached_lock(SupervisorOptions options, const LockRequest& request,
                                   const std::function<int(const DetachedLock&)>& print);

// Returns the environment variables for a COMMAND that runs under a lock or a leadership. The
// variable called `name_variable` is set to `name`.
Variables fence_variables(const std::string& key, Fence fence, const std::string& name_variable,
                          const std::string& name);

}  // namespace conclave::runner
