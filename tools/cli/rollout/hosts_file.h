#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/rollout/plan.h"

namespace conclave::cli {

// The parsed contents of the file of `rollout start --hosts FILE`.
struct HostsFile {
  using Host = RolloutPlan::Host;  // a host's zone is empty if the file gives none

  std::vector<Host> hosts{};            // in file order; never empty, and without duplicate ids
  std::vector<std::string> warnings{};  // each warning begins with "line N: "
  // A message of the same form as a warning, set if the zones may have been misread. Wrong zones do
  // harm only under --zone-limit, so the caller decides whether this is an error or a warning.
  std::string doubt_about_zones{};
};

// Reads a list of hosts, however an editor or a spreadsheet has saved it. The file is either a list
// with one host on each line and an optional zone after it, or a table whose header names a column
// `host` and perhaps a column `zone`. Commas, semicolons or tabs separate the columns; a list may
// also use blanks. A `#` begins a comment. The lines of an Ansible inventory without groups are
// a list too, whose zones are in a variable `zone`.
//
// If the file is ambiguous, this function fails with invalid_argument. The message begins with
// "line N: " if one line is the cause. The caller adds the name of the file.
Result<HostsFile> parse_hosts_file(std::string_view bytes);

}  // namespace conclave::cli
