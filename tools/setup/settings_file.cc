#include "conclave/setup/settings_file.h"

#include <utility>

#include "conclave/base/text/display.h"
#include "conclave/base/text/split.h"

namespace conclave::setup {

using client::setting_of;

Settings settings_in(std::string_view text) {
  Settings settings;
  while (!text.empty()) {
    auto [name, value] = setting_of(take_until(text, '\n'));
    if (!name.empty()) settings[name] = std::move(value);
  }
  return settings;
}

std::string with_settings(std::string_view text, const Settings& settings) {
  const Settings before = settings_in(text);
  std::string out;
  const auto add = [&out](const Settings::value_type& one) {
    out.append(one.first).append("=").append(shell_word(one.second)).append("\n");
  };
  while (!text.empty()) {
    const std::string_view line = take_until(text, '\n');
    const auto [name, value] = setting_of(line);
    const auto found = settings.find(name);
    if (found == settings.end() || found->second == value) {
      out.append(line).append("\n");
    } else if (found->second.empty()) {
      out.append("#").append(line).append("\n");
    } else {
      add(*found);
    }
  }
  for (const auto& one : settings) {
    if (!before.contains(one.first) && !one.second.empty()) add(one);
  }
  return out;
}

}  // namespace conclave::setup
