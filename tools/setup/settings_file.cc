#include "conclave/setup/settings_file.h"

#include <utility>

#include "conclave/base/text/display.h"
#include "conclave/base/text/split.h"

namespace conclave::setup {
namespace {

using client::setting_of;

// Removes and returns the first setting in `text`, which may span several lines.
std::string_view take_setting(std::string_view& text) {
  std::size_t end = text.find('\n');
  const bool is_setting = !setting_of(text.substr(0, end)).first.empty();
  while (is_setting && end < text.size() && setting_of(text.substr(0, end)) != setting_of(text))
    end = text.find('\n', end + 1);
  const std::string_view lines = text.substr(0, end);
  text.remove_prefix(end < text.size() ? end + 1 : text.size());
  return lines;
}

}  // namespace

Settings settings_in(std::string_view text) {
  Settings settings;
  while (!text.empty()) {
    auto [name, value] = setting_of(take_setting(text));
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
    const std::string_view lines = take_setting(text);
    const auto [name, value] = setting_of(lines);
    const auto found = settings.find(name);
    if (found == settings.end() || found->second == value) {
      out.append(lines).append("\n");
    } else if (found->second.empty()) {
      for (const std::string_view line : split_at(lines, '\n'))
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
