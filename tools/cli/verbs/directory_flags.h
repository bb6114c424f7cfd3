#pragma once

#include "conclave/cli/args/parse.h"
#include "conclave/cli/args/spec.h"
#include "conclave/registry/directory.h"

namespace conclave::cli {

// Every verb that follows the service registry accepts these flags.
inline constexpr TextFlag kCopyFlag{"copy", ValueKind::path};
inline constexpr Flag kCopyRow{
    kCopyFlag,
    {.help = "file in which to save the registry, so that this command "
             "can start while the cluster is unreachable; in a namespace, its name gets an ending",
     .is_preset_by_unit = true}};
inline constexpr DurationFlag kKeepMissingFlag{"keep-missing"};
inline constexpr Flag kKeepMissingRow{
    kKeepMissingFlag,
    {.fallback = "1m",
     .help = "if many instances vanish at once without draining, keep listing them for this long; "
             "0 drops them at once"}};

// The verbs that write keys into files accept these flags.
inline constexpr TextFlag kOwnerFlag{"owner", ValueKind::word};
inline constexpr TextFlag kModeFlag{"mode", ValueKind::word};

inline DirectoryOptions directory_options(const Arguments& arguments) {
  DirectoryOptions options;
  options.open_timeout = arguments.get(kCommandTimeoutFlag);
  if (arguments.has(kCopyFlag)) options.copy = arguments.get(kCopyFlag);
  options.keep_for = arguments.get(kKeepMissingFlag);
  options.is_for_gateway = true;
  return options;
}

}  // namespace conclave::cli
