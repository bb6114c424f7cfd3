#pragma once

namespace conclave::pipe_bridge {

// Whether a signal, a debugger or a cgroup's freezer keeps the parent process from running. False
// if /proc does not tell.
bool is_parent_stopped();

}  // namespace conclave::pipe_bridge
