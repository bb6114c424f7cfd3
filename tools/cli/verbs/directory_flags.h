#pragma once

#include "conclave/cli/args/parse.h"
#include "conclave/cli/args/spec.h"
#include "conclave/registry/directory.h"

namespace conclave::cli {

// Of every verb that follows a directory of services.
inline constexpr Flag kCopyFlag{
    .name = "copy",
    .kind = ValueKind::path,
    .help =
        "file in which to save the registry, so that this command can start while the cluster is "
        "unreachable"};
inline constexpr Flag kKeepMissingFlag{
    .name = "keep-missing",
    .kind = ValueKind::duration,
    .fallback = "1m",
    .help =
        "if many instances vanish at once without draining, keep listing them for this long; 0 "
        "drops them at once"};

// The directory options for which all these verbs have flags.
inline DirectoryOptions directory_options(const Arguments& arguments) {
  DirectoryOptions options;
  options.open_timeout = arguments.duration("command-timeout");
  if (arguments.has("copy")) options.copy = arguments.text("copy");
  options.keep_for = arguments.duration("keep-missing");
  options.is_for_gateway = true;
  return options;
}

}  // namespace conclave::cli
