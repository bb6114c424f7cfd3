#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/rollout/plan.h"

namespace conclave::cli {

struct HostsFile {
  using Host = RolloutPlan::Host;  // a host's id and zone; the zone is empty if the file gives none

  std::vector<Host> hosts{};  // the hosts in file order: at least one, with unique ids
  std::string warning{};      // names a row that may be misread ("line N: ..."), or is empty
  // Explains why the zones may have been misread ("line N: ..."), or is empty. Wrong zones matter
  // only with --zone-limit, so the caller decides whether this is an error or a warning.
  std::string doubt_about_zones{};
};

// Parses the file of `rollout start --hosts`, as an editor or a spreadsheet saved it. It may be:
// - a list with one host on each line, optionally followed by its zone;
// - a table whose header names a column `host`, and optionally a column `zone`;
// - an Ansible inventory without groups, in which the variable `zone` gives a host's zone.
// Commas, semicolons or tabs separate columns, and in a list so do blanks. `#` begins a comment.
//
// Any other row, and two spellings of one zone, fail with invalid_argument. The message begins with
// "line N: " if one line is the cause. The caller adds the name of the file.
Result<HostsFile> parse_hosts_file(std::string_view bytes);

}  // namespace conclave::cli
