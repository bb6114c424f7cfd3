#include "conclave/cli/args/settings.h"

#include <array>
#include <filesystem>
#include <map>
#include <system_error>

#include "conclave/client/settings/variables.h"

namespace conclave::cli {

Result<Arguments> parse_with_settings(std::span<const std::string> words,
                                      std::span<const Verb> verbs, const Environment& environment) {
  constexpr std::array kCredentialFlags{kCacertFlag, kCertFlag,     kKeyFlag,
                                        kUserFlag,   kPasswordFlag, kPasswordFileFlag};
  auto arguments = parse_arguments(words, verbs, environment);
  if (!arguments || arguments->help || arguments->verb == nullptr ||
      arguments->verb->name.starts_with("setup ") || arguments->has(kEndpointsFlag)) {
    return arguments;
  }
  // A flag overrides the file as its variable would.
  std::map<std::string, std::string> credentials;
  for (const TextFlag flag : kCredentialFlags) {
    if (arguments->has(flag)) credentials[variable_of(flag)] = arguments->raw_text(flag);
  }
  client::Variables variables([&](const std::string& name) {
    return credentials.contains(name) ? credentials.at(name) : environment(name);
  });
  const Result<bool> has_file = variables.add_settings_file();
  if (!has_file) return has_file.error();
  if (!*has_file) {
    // Such as a link to a volume that is not mounted. The default address may be another store.
    std::error_code unknown;
    const auto entry = std::filesystem::symlink_status(client::kClientSettingsPath, unknown);
    if (environment(client::kSettingsFileVariable) || !std::filesystem::exists(entry)) {
      return arguments;
    }
    return Error{Errc::io, std::string(client::kClientSettingsPath) +
                               " is not a file that can be read; repair it, or give --endpoints"};
  }
  arguments = parse_arguments(
      words, verbs, [&](const std::string& name) { return variables.value(name); },
      [&](const std::string& name) { return variables.origin(name); });
  if (!arguments) return Error{Errc::io, arguments.error().message};
  for (const std::string& warning : variables.warnings()) arguments->warnings.push_back(warning);
  return arguments;
}

}  // namespace conclave::cli
