#pragma once

#include <map>
#include <string>
#include <string_view>

#include "conclave/client/settings/variables.h"

// Files with lines NAME=VALUE, as systemd and the shell read them. Pure.
namespace conclave::setup {

using client::kClientSettingsPath;

using Settings = std::map<std::string, std::string>;

// The last line for a name counts. It may begin with `export`, and have quotes around its value.
Settings settings_in(std::string_view text);
// Replaces the lines of these names, or adds them, and keeps all others. The line of a name whose
// new value is empty becomes a comment.
std::string with_settings(std::string_view text, const Settings& settings);

}  // namespace conclave::setup
