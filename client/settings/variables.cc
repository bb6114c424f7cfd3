#include "conclave/client/settings/variables.h"

#include <cstdlib>
#include <filesystem>
#include <system_error>

#include "conclave/base/os/file.h"
#include "conclave/base/text/saved_text.h"
#include "conclave/base/text/split.h"
#include "conclave/base/text/text.h"

namespace conclave::client {

std::pair<std::string, std::string> setting_of(std::string_view line) {
  constexpr std::string_view kExport = "export ";
  line = trimmed(line);
  if (line.starts_with(kExport)) line.remove_prefix(kExport.size());
  if (line.starts_with('#') || line.find('=') == std::string_view::npos) return {};
  const std::string name(trimmed(take_until(line, '=')));
  line = trimmed(line);
  if (line.size() >= 2 && line.front() == line.back() &&
      (line.front() == '"' || line.front() == '\'')) {
    line = line.substr(1, line.size() - 2);
  }
  return {name, std::string(line)};
}

std::optional<std::string> process_variable(const std::string& name) {
  const char* value = std::getenv(name.c_str());  // NOLINT(concurrency-mt-unsafe): see the header
  if (value == nullptr) return std::nullopt;
  return std::string(value);
}

Result<bool> Variables::add_settings_file() {
  const std::string path = environment_(kSettingsFileVariable).value_or(kClientSettingsPath);
  std::error_code unknown;
  if (!std::filesystem::is_regular_file(path, unknown)) return false;
  const Result<std::string> bytes = read_file(path);
  if (!bytes) return Error{Errc::io, bytes.error().message};
  const std::string text = saved_text(*bytes);
  int line_number = 0;
  for (const std::string_view line : split_at(text, '\n')) {
    ++line_number;
    auto [name, written] = setting_of(line);
    if (name.empty() || !counts_as_unset(environment_(name).value_or(""))) continue;
    from_file_[name] = {std::move(written), path + ":" + std::to_string(line_number)};
  }
  // The default address may be another store, with other locks.
  if (value("CONCLAVE_ENDPOINTS").empty()) {
    return Error{Errc::io, path + " has no CONCLAVE_ENDPOINTS"};
  }
  return true;
}

std::string Variables::value(const std::string& name) const {
  const auto found = from_file_.find(name);
  std::string text =
      found != from_file_.end() ? found->second.value : environment_(name).value_or("");
  if (counts_as_unset(text)) text.clear();
  return text;
}

std::string Variables::origin(const std::string& name) const {
  const auto found = from_file_.find(name);
  return found != from_file_.end() ? name + " (" + found->second.place + ")" : name;
}

}  // namespace conclave::client
