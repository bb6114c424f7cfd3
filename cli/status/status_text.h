#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "conclave/console/reading/model.h"

namespace conclave::cli {

// What `conclave status` prints for people, in at most `lines` lines, but four at least; 0: all of
// it. `has_prefixes` says that the user has asked for only some keys.
std::string status_text(const console::Model& model, std::int64_t now_ms, std::size_t lines,
                        bool has_prefixes);

}  // namespace conclave::cli
