#pragma once

#include <filesystem>
#include <optional>

#include "conclave/cli/args/parse.h"
#include "conclave/runner/permit/settling.h"

namespace conclave::cli {

// The flags that `semaphore` and `rollout run` share. Errors: invalid_argument, naming the flag.

inline Result<runner::SettleOptions> settle_options(const Arguments& arguments) {
  runner::SettleOptions options{.check = arguments.text("until")};
  if (arguments.has("settle")) options.time = arguments.duration("settle");
  if (!arguments.has("until") || !options.check.empty()) return options;
  return Error{Errc::invalid_argument, "--until needs a shell line"};
}

inline Result<std::optional<std::filesystem::path>> state_directory_of(const Arguments& arguments) {
  if (!arguments.has("state-dir")) return std::optional<std::filesystem::path>();
  const std::filesystem::path path = arguments.text("state-dir");
  if (path.empty()) return Error{Errc::invalid_argument, "--state-dir must not be empty"};
  return std::optional(path);
}

}  // namespace conclave::cli
