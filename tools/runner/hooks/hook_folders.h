#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"

namespace conclave::runner {

struct HookFolder {
  std::string given{};                                      // the path as given on the command line
  std::string name{};                                       // the last component of the path
  std::map<std::string, std::string, std::less<>> files{};  // maps a hook's name to its full path

  bool keeps_check = false;  // if true, a --check flag does not replace this folder's check

  bool has(std::string_view hook) const { return files.contains(hook); }
  // Returns the shell command that runs `hook`, or "" if the folder has no such hook.
  std::string line(std::string_view hook) const;
};

struct HookFolders {
  // Whether a flag supplies the hook. It may then run a file with a name such as on-demote.sh.
  using HasFlag = std::function<bool(std::string_view hook)>;

  std::vector<HookFolder> folders{};
  std::vector<std::string> warnings{};  // messages about suspicious files and replaced folders

  // Reads the folders of --hooks. Fails with invalid_argument if a folder is missing or empty, or
  // if a hook is misspelt or not executable. It also fails if a later folder replaces an earlier
  // folder, but lacks the earlier folder's priority-from, on-leader or on-demote.
  static Result<HookFolders> read(const std::vector<std::string>& paths, const HasFlag& has_flag);

  // Returns a shell command that runs `hook` of all folders in the right order, or "" if none has
  // it. Use it only for hooks that change the role, and for before-hand-over and set-copies.
  std::string line(std::string_view hook) const;
  const HookFolder* first_with(std::string_view hook) const;
};

}  // namespace conclave::runner
