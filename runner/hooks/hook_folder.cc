#include "conclave/runner/hooks/hook_folder.h"

#include <filesystem>
#include <system_error>

#include <unistd.h>

#include "conclave/base/text/display.h"

namespace conclave::runner {

Result<HookLines> read_hook_folder(const std::string& folder) {
  namespace fs = std::filesystem;
  const auto wrong = [](const std::string& why) {
    return Error{Errc::invalid_argument, "--hooks: " + printable(why)};
  };
  std::error_code error;
  const fs::path root = fs::absolute(folder, error);
  if (!fs::is_directory(root, error)) {
    return wrong(shell_word(folder) + (error ? ": " + error.message() : " is not a folder"));
  }
  HookLines lines;
  for (const std::string name : kHookFiles) {
    const std::string file = root / name;
    if (fs::symlink_status(file, error).type() == fs::file_type::not_found) {
      // The user would believe that this script runs.
      if (!fs::exists(file + ".sh", error)) continue;
      return wrong(std::string(file).append(".sh would not run; rename it to ").append(name));
    }
    if (!fs::is_regular_file(file, error) || ::access(file.c_str(), X_OK) != 0) {
      return wrong(file + (error ? ": " + error.message() : " is not an executable file"));
    }
    lines[name] = "exec " + shell_word(file);
  }
  if (lines.empty()) return wrong(folder + " has none of the files " + joined(kHookFiles, ", "));
  return lines;
}

}  // namespace conclave::runner
