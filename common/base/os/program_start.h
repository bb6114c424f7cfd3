#pragma once

namespace conclave {

// Occupies the descriptors 0 to 2 if the caller has closed them (`>&- 2>&-`). Otherwise a file or
// socket of this process could get one of these numbers and be written to as standard output.
// Reading and writing there fails as on a closed descriptor, and a program that is executed finds
// them closed.
//
// gRPC opens its first descriptor while it is initialized. So our programs name this function in
// their section .preinit_array, which runs before that. A library must not have such a section.
void occupy_standard_descriptors();

// Makes the program work as the first process (pid 1) of a container. The kernel gives pid 1 all
// orphans, and does not deliver signals to it for which it has no handler. So pid 1 forks, and this
// function returns in the child, which does the program's work. Pid 1 itself passes signals on to
// the child, reaps orphans, and ends with the child's exit status, or with 128 + the number of the
// signal that ended it. In any other process this function only stops ignoring SIGCHLD.
//
// Call it first in main(), before the process has other threads, open files or signal handlers.
void serve_as_first_process();

}  // namespace conclave
