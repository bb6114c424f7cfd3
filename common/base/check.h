#pragma once

#include <string_view>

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
