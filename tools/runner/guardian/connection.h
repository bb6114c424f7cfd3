#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>

#include <sys/types.h>

#include "conclave/base/os/unique_fd.h"
#include "conclave/base/result.h"

// How a guardian is forked, and how it exchanges packets with its parent.
namespace conclave {

// Forks a process that calls `run` with its end of a new connection; `run` must not return. Returns
// the child's id and puts the other end into `connection`. The process must have one thread.
//
// The child gets a process group of its own, and writes `name` over `command_line` (the bytes of
// argv). So ^C and `pkill -f` for the parent do not reach it. Errors: io.
Result<pid_t> fork_connected(UniqueFd& connection, const char* name, std::span<char> command_line,
                             const std::function<void(UniqueFd)>& run);

// Returns 0, or the errno with which the packet could not be sent.
int send_packet(const UniqueFd& connection, const std::string& bytes, bool may_block);
// Does not block. nullopt: no packet has come. Empty: the other end is closed.
std::optional<std::string> receive_packet(const UniqueFd& connection);

}  // namespace conclave
