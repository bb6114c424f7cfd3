#pragma once

#include <functional>
#include <map>
#include <string>

#include "conclave/base/result.h"

namespace conclave::runner {

// The files of a folder for --hooks. Each is named as the flag that it stands for.
inline constexpr const char* kHookFiles[] = {"check", "priority-from", "on-leader", "on-follower",
                                             "on-demote"};

// For each of those files, the shell line that runs it. A file that is absent has no entry.
using HookLines = std::map<std::string, std::string, std::less<>>;

// Errors: invalid_argument: the folder has none of the files, or has one that cannot be run.
Result<HookLines> read_hook_folder(const std::string& folder);

}  // namespace conclave::runner
