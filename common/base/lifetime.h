#pragma once

// Tells clang that a function's result points into `*this`, or into the marked parameter. clang
// then warns if that object is a temporary and the result outlives it. Other compilers ignore this.
#if __has_cpp_attribute(clang::lifetimebound)
#define CONCLAVE_LIFETIME_BOUND [[clang::lifetimebound]]
#else
#define CONCLAVE_LIFETIME_BOUND
#endif
