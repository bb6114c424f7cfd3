#pragma once

#include <optional>
#include <string>

#include "conclave/cli/verbs/context.h"

namespace conclave::cli {

// Carries out --status, --watch, --set-limit, --release, --freeze, --unfreeze or --forget, and
// returns the exit status. nullopt: none of them is set.
std::optional<int> operate_semaphore(const Arguments& arguments, const std::string& name);

// Prints a line or, as JSON, an object for each semaphore, and returns the exit status.
int list_semaphores(const Arguments& arguments);

// Prints the state of the semaphore again and again: on a terminal, redraws it every second; with
// --write-out json or without a terminal, prints a line for each change. Returns only after an
// error.
int watch_semaphore(const Arguments& arguments, const std::string& name);

}  // namespace conclave::cli
