#pragma once

#include <string>

#include "conclave/base/os/unique_fd.h"

// How a candidate's new process takes over a demotion from the guardian of the last one.
namespace conclave::runner {

// The local socket at which a guardian without a candidate waits for the next one. Invalid if that
// cannot be made, or no process of this user has connected.
UniqueFd listen_for_next_process(const std::string& identity);
UniqueFd accept_next_process(const UniqueFd& listener);

// Whether the guardian of an earlier process with that identity, and of this user, was still
// repeating a demotion. If so, it has ended now and the caller must adopt the demotion: otherwise
// it could hit the caller's term. Blocks until the attempt that is under way has ended, or
// `cancel_fd` is readable; that leaves the demotion where it is.
bool take_over_demotion(const std::string& identity, int cancel_fd);

}  // namespace conclave::runner
