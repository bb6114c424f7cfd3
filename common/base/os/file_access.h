#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

#include <sys/types.h>

#include "conclave/base/result.h"

namespace conclave {

// --owner and --mode: who may read a file that replaces none. Without a mode, the umask decides.
struct FileAccess {
  std::optional<uid_t> user{};
  std::optional<gid_t> group{};
  std::optional<mode_t> mode{};

  // `owner` is USER, USER:GROUP or :GROUP. Errors: invalid_argument, naming the flag.
  static Result<FileAccess> parse(const std::optional<std::string>& owner,
                                  const std::optional<std::string>& mode);
  // For a copy of keys. Without a mode, only the owner and a group that is named may read it.
  FileAccess or_private() const { return {user, group, mode.value_or(group ? 0640 : 0600)}; }
};

// Makes the file and syncs it. At no time can others open it than those who may in the end.
Result<void> create_file(const std::filesystem::path& path, std::string_view text,
                         const FileAccess& access);

}  // namespace conclave
