#pragma once

#include <string_view>
#include <vector>

namespace conclave::cli {

// How the help of a main command is arranged. The names are separated by blanks. They are flags, or
// for a group such as `rollout`, the second words of its verbs.
struct HelpOutline {
  struct Section {
    std::string_view title;
    std::string_view names;  // empty: all that no other section has
  };

  std::string_view command;
  std::string_view common;          // -h shows only these
  std::vector<Section> sections{};  // none: one list
  std::string_view summary{};       // only of a group
};

const std::vector<HelpOutline>& help_outlines();
// Null if it is no main command.
const HelpOutline* outline_of(std::string_view command);

}  // namespace conclave::cli
