#pragma once

#include <cstddef>
#include <vector>

#include "conclave/cli/rollout/hosts_file.h"

namespace conclave::cli {

// What the form of a file says about its zones.
struct ZoneColumn {
  bool has_heading = false;  // the file itself says which column has the zones
  // Some host without a zone has no empty cell for it either, so no spreadsheet has saved the file.
  bool lacks_cells = false;
};

// Looks for zones that would let several hosts of one real zone upgrade at once. It gives all
// spellings of a zone the first one's name, and adds the file's warnings and its doubt. `lines` has
// the line of each host.
void check_zones(HostsFile& file, const std::vector<std::size_t>& lines, const ZoneColumn& column);

}  // namespace conclave::cli
