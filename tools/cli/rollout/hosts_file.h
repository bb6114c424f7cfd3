#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/rollout/plan.h"

namespace conclave::cli {

// What the file of `rollout start --hosts FILE` says.
struct HostsFile {
  using Host = RolloutPlan::Host;  // its zone is empty if the file gives none

  std::vector<Host> hosts{};            // at least one, each id once, in the order of the file
  std::vector<std::string> warnings{};  // each begins with "line N: "
  // One more such line, if the zones may not be what the file means. That does harm only under
  // --zone-limit, so the caller makes it an error or a warning.
  std::string doubt_about_zones{};
};

// Reads a list of hosts, however an editor or a spreadsheet has saved it. The file is either a list
// with one host on each line and an optional zone after it, or a table whose header names a column
// `host` and perhaps a column `zone`. Commas, semicolons or tabs separate the columns; a list may
// also use blanks. A `#` begins a comment. The lines of an Ansible inventory without groups are
// a list too, whose zones are in a variable `zone`.
//
// A file that could be read in two ways is an invalid_argument. The message begins with "line N: "
// if one line is the cause. The caller adds the name of the file.
Result<HostsFile> parse_hosts_file(std::string_view bytes);

}  // namespace conclave::cli
