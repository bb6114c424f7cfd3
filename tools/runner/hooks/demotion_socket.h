#pragma once

#include <string>

#include "conclave/base/os/unique_fd.h"

namespace conclave::runner {

// A hook guardian whose candidate has died uses these functions to wait for the restarted candidate
// on a local socket. They return an invalid fd on failure, or if no process of this user connected.
UniqueFd listen_for_next_process(const std::string& identity);
UniqueFd accept_next_process(const UniqueFd& listener);

// The guardian of an earlier process with this identity and user may still be retrying a demotion,
// which could hit the caller's term. This function waits for the current attempt, and takes the
// demotion over. If it returns true, the guardian has exited, and the caller must demote. If
// `cancel_fd` becomes readable first, the guardian keeps the demotion.
bool take_over_demotion(const std::string& identity, int cancel_fd);

}  // namespace conclave::runner
