#include "conclave/cli/args/settings.h"

#include <array>
#include <map>

#include "conclave/base/text/key_namespace.h"
#include "conclave/client/settings/variables.h"

namespace conclave::cli {
namespace {

// Of the cluster-wide verbs, only those that grant permissions with --for use the namespace.
bool uses_namespace(const Arguments& arguments) {
  if (!arguments.verb->is_cluster_wide || arguments.verb->name == "setup client") return true;
  return arguments.takes(kForFlag) && arguments.has(kForFlag);
}

Result<void> check_namespace(const Arguments& arguments) {
  const std::string key_namespace = arguments.get(kNamespaceFlag);
  if (!is_bare_namespace(key_namespace) || arguments.get(kBareNamespaceFlag) ||
      !uses_namespace(arguments)) {
    return {};
  }
  return client::bare_namespace_error(arguments.origin(kNamespaceFlag), key_namespace);
}

}  // namespace

Result<Arguments> parse_with_settings(std::span<const std::string> words,
                                      std::span<const Verb> verbs, const Environment& environment) {
  auto arguments = parse_arguments(words, verbs, environment);
  if (!arguments || arguments->help || arguments->verb == nullptr) return arguments;
  if (arguments->verb->name.starts_with("setup ")) {
    const Result<void> checked = check_namespace(*arguments);
    return checked ? arguments : checked.error();
  }
  // Treat these flags as environment variables, so that they override the settings file.
  std::map<std::string, std::string> flags;
  for (const TextFlag flag : std::array{kEndpointsFlag, kCacertFlag, kCertFlag, kKeyFlag, kUserFlag,
                                        kPasswordFlag, kPasswordFileFlag}) {
    if (arguments->has(flag)) flags[variable_of(flag)] = arguments->raw_text(flag);
  }
  if (arguments->has(kNamespaceFlag) ||
      (arguments->has(kEndpointsFlag) && !uses_namespace(*arguments))) {
    flags[client::kNoNamespaceVariable] =
        environment(client::kSettingsFileVariable).value_or(client::kClientSettingsPath);
  }
  client::Variables variables([&](const std::string& name) {
    return flags.contains(name) ? flags.at(name) : environment(name);
  });
  Result<void> usable = variables.add_settings_file();
  if (usable) {
    arguments = parse_arguments(
        words, verbs, [&](const std::string& name) { return variables.value(name); },
        [&](const std::string& name) { return variables.origin(name); });
    if (!arguments) return Error{Errc::io, arguments.error().message};
    // The parser cannot make this check, because --user may come from the settings file.
    if (arguments->origin(kPasswordFlag) == dashed(kPasswordFlag) && !arguments->has(kUserFlag))
      return usage_error("--password needs --user");
    usable = check_namespace(*arguments);
  }
  // These verbs may run a hook, or resume from a local record, before they connect.
  if (!usable && arguments->verb->takes_command) return usable.error();
  if (!usable) arguments->settings_error = usable.error();
  return arguments;
}

}  // namespace conclave::cli
