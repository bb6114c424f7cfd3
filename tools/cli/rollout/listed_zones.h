#pragma once

#include <cstddef>
#include <vector>

#include "conclave/cli/rollout/hosts_file.h"

namespace conclave::cli {

struct ZoneColumn {
  bool has_heading = false;  // true if the file has a header line that names its columns
  // True if the line of some host without a zone has no column separator. A spreadsheet would have
  // written a separator, so the missing zones cannot be the result of merged cells.
  bool lacks_cells = false;
};

// Looks for mistakes that would let several hosts of one real zone upgrade at once. It merges
// different spellings of a zone into the first spelling, and fills in `file.warnings` and
// `file.doubt_about_zones`. `lines` has each host's line number.
void check_zones(HostsFile& file, const std::vector<std::size_t>& lines, const ZoneColumn& column);

}  // namespace conclave::cli
