#pragma once

#include <map>
#include <string>
#include <string_view>

#include "conclave/client/settings/variables.h"

// These functions parse and edit files of NAME=VALUE lines, as systemd and the shell read them.
namespace conclave::setup {

using client::kClientSettingsPath;

using Settings = std::map<std::string, std::string>;

// If a name occurs twice, the last line wins. `export` and quotes around a value are accepted.
Settings settings_in(std::string_view text);
// Returns `text` with the lines for `settings` replaced or added. All other lines are kept. If a
// new value is empty, its line is commented out.
std::string with_settings(std::string_view text, const Settings& settings);

}  // namespace conclave::setup
