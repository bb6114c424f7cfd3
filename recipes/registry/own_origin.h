#pragma once

#include <string>

#include "conclave/registry/entries.h"

namespace conclave::registry {

// Returns a description of this machine, which is stored in the instance's key. The result is empty
// if the instance has the metadata external=true, meaning that it runs on another machine. Makes no
// DNS lookup, and does not block.
Origin own_origin(const Instance& instance);
// Whether `host`, a result of canonical_host(), is an address of this machine. Makes no DNS lookup.
bool is_own_host(const std::string& host);

}  // namespace conclave::registry
