#pragma once

// Marks a member function whose result points into its object, or a parameter that the result
// points into. clang then warns if the result outlives a temporary. Other compilers ignore it.
#if __has_cpp_attribute(clang::lifetimebound)
#define CONCLAVE_LIFETIME_BOUND [[clang::lifetimebound]]
#else
#define CONCLAVE_LIFETIME_BOUND
#endif
