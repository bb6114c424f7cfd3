#pragma once

#include <string>

#include "conclave/registry/entries.h"

namespace conclave::registry {

// Returns the origin to store when this process registers `instance`. It is empty if the instance
// has the metadata external=true, which says that it runs on another machine. Resolves no name, so
// it does not block.
Origin own_origin(const Instance& instance);
// Whether `host`, in its canonical form, is an address of this machine. Resolves no name either.
bool is_own_host(const std::string& host);

}  // namespace conclave::registry
