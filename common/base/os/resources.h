#pragma once

#include <functional>

#include "conclave/base/result.h"

// std::thread and needed_descriptor() throw std::system_error if the kernel refuses. A library, and
// code that can go on without the resource, calls them through try_to_start(). In all other code
// the exception ends the program, through exit_on_shortage().
namespace conclave {

// The suffix of the error message for a fork() or a thread that the kernel has refused.
inline constexpr const char* kProcessLimitAdvice =
    "; raise the limit of processes (ulimit -u, TasksMax, a container's pids limit) or of memory";

// Returns `fd`. Throws std::system_error if it is negative.
int needed_descriptor(int fd);

// Calls `start`. If that lacks a thread or a descriptor, returns an Errc::io that names the limit.
Result<void> try_to_start(const std::function<void()>& start);

// Checks that this many more threads and descriptors can exist at once, by creating them. Call it
// before starting code that cannot fail cleanly, such as gRPC, which hangs or aborts without them.
Result<void> check_spare(int threads, int descriptors);

// From now on, an uncaught lack of threads, descriptors or memory prints a line that begins with
// `program`, and ends the process with status 1. No destructor runs, so none can wait for a thread
// that never began. For a program's main(), never for the library.
void exit_on_shortage(const char* program);

}  // namespace conclave
