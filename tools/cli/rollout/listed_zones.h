#pragma once

#include <cstddef>
#include <vector>

#include "conclave/cli/rollout/hosts_file.h"

namespace conclave::cli {

// Facts about the layout of a hosts file, which help to tell whether its zones were read correctly.
struct ZoneColumn {
  bool has_heading = false;  // true if the file has a header, which says where the zones are
  // True if a host without a zone has no empty cell either, so the file is not from a spreadsheet.
  bool lacks_cells = false;
};

// Looks for mistakes that would let several hosts of one real zone upgrade at once. It merges
// different spellings of a zone into the first spelling, and fills in `file.warnings` and
// `file.doubt_about_zones`. `lines` has each host's line number.
void check_zones(HostsFile& file, const std::vector<std::size_t>& lines, const ZoneColumn& column);

}  // namespace conclave::cli
