#include "conclave/client/settings/variables.h"

#include <cstdlib>
#include <filesystem>
#include <system_error>
#include <vector>

#include "conclave/base/os/file.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/invisible.h"
#include "conclave/base/text/saved_text.h"
#include "conclave/base/text/split.h"
#include "conclave/client/settings/assignments.h"

namespace conclave::client {

std::pair<std::string, std::string> setting_of(std::string_view line) {
  const Result<std::vector<Assignment>> found = assignments_in(line, {});
  if (!found || found->empty()) return {};
  return {found->front().name, found->front().value};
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
  const Result<std::string> bytes = read_file(path, kParsedBytesMax);
  if (!bytes) return Error{Errc::io, bytes.error().message};
  const std::string text = saved_text(*bytes);
  Result<std::vector<Assignment>> found = assignments_in(text, environment_);
  if (!found) return Error{Errc::io, path + ": " + found.error().message};
  for (Assignment& one : *found) {
    if (is_overridden(one.name)) continue;
    from_file_[one.name] = {std::move(one.value), path + ":" + std::to_string(one.line_number)};
  }
  if (const auto user = from_file_.find("CONCLAVE_USER"); user != from_file_.end()) {
    std::string& login = user->second.value;
    if (is_overridden("CONCLAVE_PASSWORD")) login = login.substr(0, login.find(':'));
  }
  if (const std::string list = value("CONCLAVE_ENDPOINTS");
      list.find_first_of("$`\"'") != std::string::npos) {
    return Error{Errc::io,
                 printable(origin("CONCLAVE_ENDPOINTS") +
                           " has an unset variable, a command or an open quote: " + list)};
  }
  std::string complaint = path + " has no CONCLAVE_ENDPOINTS";
  std::string advice;
  int line_number = 0;
  for (std::string_view line : split_at(text, '\n')) {
    const std::string place = path + ":" + std::to_string(++line_number);
    line = line.substr(0, line.find('#'));
    const std::string_view name = line.substr(0, line.find('='));
    const std::string invisible = invisible_character_in(name);
    if (!invisible.empty() && name.find("CONCLAVE") != name.npos) {
      warnings_.push_back((place + " is ignored, because it has ").append(invisible));
      complaint += "; " + warnings_.back();
    } else if (advice.empty() && line.find("ENDPOINT") != line.npos) {
      advice = "; write " + place + " as CONCLAVE_ENDPOINTS=HOST:PORT";
    }
  }
  // The default address may be another store, with other locks.
  if (!value("CONCLAVE_ENDPOINTS").empty()) return true;
  return Error{Errc::io, complaint + advice};
}

// A password belongs to its user, and a key to its certificate. A certificate names a user too,
// whom the file's login would replace.
bool Variables::is_overridden(const std::string& name) const {
  const auto is_set = [this](const std::string& variable) {
    return !counts_as_unset(environment_(variable).value_or(""));
  };
  const bool is_password = name == "CONCLAVE_PASSWORD" || name == "CONCLAVE_PASSWORD_FILE";
  if (is_password && (is_set("CONCLAVE_USER") || is_set("CONCLAVE_PASSWORD") ||
                      is_set("CONCLAVE_PASSWORD_FILE"))) {
    return true;
  }
  const bool is_identity = is_password || name == "CONCLAVE_USER" || name == "CONCLAVE_KEY";
  return is_set(name) || (is_identity && is_set("CONCLAVE_CERT"));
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
