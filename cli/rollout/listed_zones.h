#pragma once

#include <cstddef>
#include <vector>

#include "conclave/cli/rollout/hosts_file.h"

namespace conclave::cli {

// Looks for zones that would let several hosts of one real zone upgrade at once. It gives all
// spellings of a zone the first one's name, and adds the file's warnings and its doubt. `lines` has
// the line of each host. `has_header`: the file itself says which column has the zones.
void check_zones(HostsFile& file, const std::vector<std::size_t>& lines, bool has_header);

}  // namespace conclave::cli
