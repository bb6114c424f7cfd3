#pragma once

#include <string>

#include "conclave/store/store.h"

namespace conclave::cli {

// Prints the state of the semaphore again and again: on a terminal, redraws it every second; as
// JSON or without a terminal, prints a line for each change. Returns only after an error, with the
// exit status.
int watch_semaphore(Store& store, const std::string& name, bool json);

}  // namespace conclave::cli
