#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "conclave/console/reading/follower.h"

namespace conclave::cli {

// What `conclave status` prints. Pure.

// For people, in at most `lines` lines if that leaves one for each part; 0: all of it.
std::string status_text(const console::Knowledge& known, std::int64_t now_ms, std::size_t lines);
// One line. It has times and no ages, so it stays the same while nothing happens.
std::string status_json(const console::Knowledge& known);

}  // namespace conclave::cli
