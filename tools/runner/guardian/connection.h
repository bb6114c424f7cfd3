#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>

#include <sys/types.h>

#include "conclave/base/os/unique_fd.h"
#include "conclave/base/result.h"

namespace conclave {

// Forks a child that calls `run` with one end of a new socket pair; `run` must not return. Returns
// the child's pid, and stores the other end in `connection`. The caller must be single-threaded.
//
// The child gets its own process group, and overwrites `command_line` (the bytes of argv) with
// `name`. So ^C and a `pkill -f` that is aimed at the parent do not reach the child. Errors: io.
Result<pid_t> fork_connected(UniqueFd& connection, const char* name, std::span<char> command_line,
                             const std::function<void(UniqueFd)>& run);

// Returns 0 if the packet was sent, or else the errno.
int send_packet(const UniqueFd& connection, const std::string& bytes, bool may_block);
// Never blocks. Returns nullopt if no packet is waiting, and "" if the other end is closed.
std::optional<std::string> receive_packet(const UniqueFd& connection);

}  // namespace conclave
