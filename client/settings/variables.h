#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/result.h"

// How the `conclave` command and client_options_from_environment() find the CONCLAVE_ variables.
namespace conclave::client {

// `conclave setup install` writes it, and a command that is given no endpoints reads it.
inline constexpr char kClientSettingsPath[] = "/etc/conclave/connection.conf";
// Names another file in its place.
inline constexpr char kSettingsFileVariable[] = "CONCLAVE_SETTINGS_FILE";

// Returns the name and the value of a line NAME=VALUE, as assignments_in() reads it. The name is
// empty for a line that sets nothing, such as a comment.
std::pair<std::string, std::string> setting_of(std::string_view line);

// A lone CR is what remains of an empty value in a file with Windows line ends.
inline bool counts_as_unset(std::string_view value) {
  return value.empty() || value == "\r";
}

// Returns a variable of this process. No other thread may change the environment meanwhile.
std::optional<std::string> process_variable(const std::string& name);

// The variables of an environment and, after add_settings_file(), those of the settings file. If
// both set a variable, the environment's value counts. Its login or certificate replaces the
// file's as a whole.
class Variables {
 public:
  using Reader = std::function<std::optional<std::string>(const std::string& name)>;

  explicit Variables(Reader environment) : environment_(std::move(environment)) {}

  // Reads the settings file, and returns false if there is none. Call this only if the user has
  // given no endpoints, so that the file's credentials go to no other cluster.
  // Errors: io: the file cannot be read, or has no endpoints.
  Result<bool> add_settings_file();

  // Empty if the variable is not set.
  std::string value(const std::string& name) const;
  // Names the variable in a message: "CONCLAVE_KEY", or "CONCLAVE_KEY (FILE:LINE)".
  std::string origin(const std::string& name) const;
  // The lines of the settings file that look like a setting, but are ignored.
  const std::vector<std::string>& warnings() const { return warnings_; }

 private:
  struct Setting {
    std::string value;
    std::string place;  // FILE:LINE
  };

  bool is_overridden(const std::string& name) const;

  Reader environment_;
  std::map<std::string, Setting> from_file_;  // only the variables that the environment lacks
  std::vector<std::string> warnings_;
};

}  // namespace conclave::client
