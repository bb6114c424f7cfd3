#include "conclave/cli/args/unread_variables.h"

#include <filesystem>
#include <optional>
#include <string_view>
#include <system_error>

#include "conclave/base/os/read_failure.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/text.h"
#include "conclave/client/settings/variables.h"

namespace conclave::cli {
namespace {

// Other names under which people give the members' addresses. The singular is the usual typing
// error, since most people have one address.
constexpr const char* kOtherEndpointVariables[] = {"ETCDCTL_ENDPOINT", "ETCDCTL_PEERS",
                                                   "ETCDCTL_DISCOVERY_SRV", "CONCLAVE_ENDPOINT"};

// Whether `text`, the value of etcdctl's variable for `flag`, says what is used anyway.
bool equals_used_value(const Arguments& arguments, TextFlag flag, std::string text) {
  const std::string used = arguments.get(flag);
  if (text == used || flag != kEndpointsFlag) return text == used;
  if (text.starts_with("http://")) text.erase(0, std::string_view("http://").size());
  if (text.ends_with('/')) text.pop_back();
  if (text.starts_with("localhost:")) text.replace(0, text.find(':'), "127.0.0.1");
  return text == used;
}

}  // namespace

std::string unread_variables(const Arguments& arguments, const Environment& environment) {
  const auto value_of = [&](const std::string& name) {
    return std::string(trimmed(environment(name).value_or("")));
  };
  std::string theirs;
  std::string ours;
  int count = 0;
  const auto add = [&](const std::string& other, const std::string& own) {
    theirs.append(count++ == 0 ? "" : ", ").append(other);
    if (!ours.ends_with(own)) ours.append(ours.empty() ? "" : ", ").append(own);
  };
  for (const char* const other : kOtherEndpointVariables) {
    if (arguments.has(kEndpointsFlag) || value_of(other).empty()) continue;
    add(other, variable_of(kEndpointsFlag));
  }
  // Only these choose a cluster or a user. A warning about the others would just be noise.
  for (const TextFlag flag :
       {kEndpointsFlag, kCacertFlag, kCertFlag, kKeyFlag, kUserFlag, kPasswordFlag}) {
    const std::string own = variable_of(flag);
    const std::string other = "ETCDCTL" + own.substr(own.find('_'));
    const std::string text = value_of(other);
    const bool is_replaced = flag != kEndpointsFlag && arguments.has(flag);
    if (!text.empty() && !is_replaced && !equals_used_value(arguments, flag, text)) add(other, own);
  }
  if (count == 0) return {};
  return theirs + (count == 1 ? " is" : " are") + " set but ignored: conclave reads " + ours;
}

std::vector<std::string> namespace_warnings(const Arguments& arguments,
                                            const Environment& environment) {
  if (!arguments.get(kNamespaceFlag).empty() || arguments.verb->job == "The cluster") return {};
  const bool reads_file = arguments.is_from_settings_file(kEndpointsFlag);
  const bool is_turned_off = arguments.has(kNamespaceFlag);
  // An empty variable counts as unset, so COMMAND cannot inherit --namespace ''.
  if (reads_file != is_turned_off || (is_turned_off && arguments.command.empty())) return {};
  const std::string variable = variable_of(kNamespaceFlag);
  client::Variables file(
      [&](const std::string& name) { return name == variable ? std::nullopt : environment(name); });
  if (!file.add_settings_file().value_or(false) || file.value(variable).empty()) return {};
  const std::string setting = file.origin(variable) + " is " + shell_word(file.value(variable));
  if (reads_file) return {printable(setting + ", and COMMAND does not inherit --namespace ''")};
  return {printable(setting + ", but " + arguments.origin(kEndpointsFlag) +
                    " turns that file off, so no namespace is used; give --namespace, which may "
                    "be ''")};
}

std::vector<std::string> default_address_warnings(const Arguments& arguments,
                                                  const Environment& environment) {
  if (arguments.has(kEndpointsFlag)) return namespace_warnings(arguments, environment);
  const std::string consequence = "; connecting to the default, " + arguments.get(kEndpointsFlag);
  std::vector<std::string> warnings;
  if (const std::string unread = unread_variables(arguments, environment); !unread.empty()) {
    warnings.push_back(unread + consequence);
  }
  const std::optional<std::string> named = environment(client::kSettingsFileVariable);
  const std::string path = named.value_or(client::kClientSettingsPath);
  // These values turn the settings file off on purpose.
  if (client::counts_as_unset(path) || path == "/dev/null") return warnings;
  std::error_code failure;
  const auto type = std::filesystem::symlink_status(path, failure).type();
  if (!named && type == std::filesystem::file_type::not_found) return warnings;
  if (std::filesystem::is_regular_file(path, failure)) return warnings;
  const std::string file =
      named ? std::string(client::kSettingsFileVariable) + " names " + printable(path) + ", which"
            : path;
  const std::string why = failure
                              ? " cannot be read (" + read_failure_text(path, failure.value()) + ")"
                              : " is not a regular file";
  warnings.push_back(file + why + consequence);
  return warnings;
}

}  // namespace conclave::cli
