#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"

// The folders of --hooks, and how the hooks of several folders run together.
namespace conclave::runner {

struct HookFolder {
  std::string given{};                                      // as on the command line
  std::string name{};                                       // the last part of its path
  std::map<std::string, std::string, std::less<>> files{};  // the absolute path of each hook

  bool keeps_check = false;  // --check is added to its check, and does not replace it

  bool has(std::string_view hook) const { return files.contains(hook); }
  // The shell line that runs that hook; empty if the folder lacks it.
  std::string line(std::string_view hook) const;
};

struct HookFolders {
  std::vector<HookFolder> folders{};
  std::vector<std::string> warnings{};  // about doubtful files, and folders that are replaced

  // Errors: invalid_argument: a folder is missing or has no hooks, a hook is not executable or has
  // a misspelt name, or a folder would replace another without having its hooks.
  static Result<HookFolders> read(const std::vector<std::string>& paths);

  // The shell line that runs that hook of all folders in their proper order; empty if none has it.
  // Only for hooks that change the role, and for before-hand-over and set-copies.
  std::string line(std::string_view hook) const;
  // Null: no folder has that hook.
  const HookFolder* first_with(std::string_view hook) const;
};

}  // namespace conclave::runner
