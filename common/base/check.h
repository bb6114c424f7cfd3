#pragma once

#include <string_view>

// The libraries call functions that an older libstdc++ lacks, which would otherwise show only as
// undefined references. The test is on the standard library, because Clang uses that of a GCC.
#if defined(_GLIBCXX_RELEASE) && _GLIBCXX_RELEASE < 16
#error "Conclave needs GCC 16 or later, or Clang with its libstdc++; see docs/library.md"
#endif

namespace conclave {

// Prints the failed condition to stderr and aborts. Never returns.
[[noreturn]] void check_failed(const char* file, int line, const char* condition,
                               std::string_view message);

}  // namespace conclave

// For conditions that only a bug in this program can break; the check stays on in release builds.
// For faults that come from outside (a bad request, a full disk), return a Result instead.
#define CONCLAVE_CHECK(condition, message)                                 \
  do {                                                                     \
    if (!(condition)) [[unlikely]]                                         \
      ::conclave::check_failed(__FILE__, __LINE__, #condition, (message)); \
  } while (false)
