#pragma once

#include <string_view>
#include <vector>

namespace conclave::cli {

// Describes the layout of a main command's help. `names` and `common` are space-separated lists of
// flags or, for a group such as `rollout`, of subcommands.
struct HelpOutline {
  struct Section {
    std::string_view title;
    // The names in this section. If empty, the section gets all names that no other section lists.
    std::string_view names;
  };

  std::string_view command;
  std::string_view common;          // the names that the short help (-h) shows
  std::vector<Section> sections{};  // the parts of the full help; empty for a single list
  std::string_view summary{};       // a group's description; empty for other commands
};

const std::vector<HelpOutline>& help_outlines();
// Returns null if `command` is not a main command.
const HelpOutline* outline_of(std::string_view command);

}  // namespace conclave::cli
