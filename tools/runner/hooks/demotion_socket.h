#pragma once

#include <string>

#include "conclave/base/os/unique_fd.h"

namespace conclave::runner {

// After its candidate has died, a hook guardian waits on this local socket for the candidate's next
// process. The result is invalid on failure, or if no process of the same user has connected.
UniqueFd listen_for_next_process(const std::string& identity);
UniqueFd accept_next_process(const UniqueFd& listener);

// Takes over a demotion that the guardian of an earlier process with this identity and user is
// still retrying. If it returns true, that guardian has exited, and the caller must demote. Left
// alone, the guardian could demote the service during the caller's term. Blocks until the current
// attempt ends. If `cancel_fd` becomes readable first, the guardian keeps the demotion.
bool take_over_demotion(const std::string& identity, int cancel_fd);

}  // namespace conclave::runner
