#pragma once

namespace conclave::pipe_bridge {

// Returns true if the parent is known to be stopped by a signal, a debugger or a cgroup freezer.
bool is_parent_stopped();

}  // namespace conclave::pipe_bridge
