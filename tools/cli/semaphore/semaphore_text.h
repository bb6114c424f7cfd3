#pragma once

#include <string>

#include "conclave/semaphore/semaphore.h"

namespace conclave::cli {

// Returns a line such as "upgrades: 3 of 3 held by web-1, web-4, web-7; 2 waiting, 1 failed".
std::string semaphore_line(const std::string& name, const SemaphoreState& state);
// Returns a summary, the limit, and a line for each holder, waiter and unfinished run.
std::string semaphore_text(const std::string& name, const SemaphoreState& state);
std::string semaphore_json(const std::string& name, const SemaphoreState& state);

}  // namespace conclave::cli
