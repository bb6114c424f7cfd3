#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "conclave/base/result.h"

// How the `conclave` command and client_options_from_environment() find the CONCLAVE_ variables.
namespace conclave::client {

// `conclave setup install` writes this file, and a command that is given no endpoints reads it.
inline constexpr char kClientSettingsPath[] = "/etc/conclave/connection.conf";
// This variable names a settings file to read instead of kClientSettingsPath.
inline constexpr char kSettingsFileVariable[] = "CONCLAVE_SETTINGS_FILE";
// An empty variable counts as unset, so a child learns of --namespace '' through this variable. The
// value names the settings file whose namespace is off, because a child may use another file.
inline constexpr char kNoNamespaceVariable[] = "CONCLAVE_NO_NAMESPACE";

// Returns the name and the value of a line NAME=VALUE, as assignments_in() reads it. The name is
// empty for a line that sets nothing, such as a comment.
std::pair<std::string, std::string> setting_of(std::string_view line);

// A lone CR is what remains of an empty value in a file with Windows line ends.
inline bool counts_as_unset(std::string_view value) {
  return value.empty() || value == "\r";
}

// A boolean may be spelled as Go's flags allow.
std::optional<bool> parse_boolean(std::string_view text);

// Refuses a namespace for which is_bare_namespace() is true. `origin` says what has set it.
Error bare_namespace_error(const std::string& origin, const std::string& key_namespace);

// Returns a variable of this process. No other thread may change the environment meanwhile.
std::optional<std::string> process_variable(const std::string& name);

// The variables of an environment and, after add_settings_file(), those of the settings file. If
// both set a variable, the environment's value counts. A login or certificate in the environment
// replaces the file's as a whole.
class Variables {
 public:
  using Reader = std::function<std::optional<std::string>(const std::string& name)>;

  explicit Variables(Reader environment) : environment_(std::move(environment)) {}

  // Reads the settings file, if there is one. If the environment has endpoints, it takes nothing
  // from the file, so that the file's credentials go to no other cluster.
  // Errors: io: the file is missing, cannot be read, has a line that is not understood, or has no
  // endpoints. invalid_argument: the environment leaves open which cluster or namespace is meant.
  Result<void> add_settings_file();

  // Empty if the variable is not set.
  std::string value(const std::string& name) const;
  // Names the variable in a message: "CONCLAVE_KEY", or "CONCLAVE_KEY (FILE:LINE)".
  std::string origin(const std::string& name) const;

 private:
  struct Setting {
    std::string value;
    std::string place;  // FILE:LINE
  };

  Result<void> read_settings(const std::string& path);
  Result<void> check_default_address_is_meant() const;
  bool is_overridden(const std::string& name) const;

  Reader environment_;
  std::map<std::string, Setting> from_file_;  // only the variables that the environment lacks
};

}  // namespace conclave::client
