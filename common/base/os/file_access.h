#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

#include <sys/types.h>

#include "conclave/base/result.h"

namespace conclave {

// --owner and --mode, for a new file that replaces no other. Without a mode, the umask decides.
struct FileAccess {
  std::optional<uid_t> user{};
  std::optional<gid_t> group{};
  std::optional<mode_t> mode{};

  // `owner` is USER, USER:GROUP or :GROUP. Errors: invalid_argument, naming the flag.
  static Result<FileAccess> parse(const std::optional<std::string>& owner,
                                  const std::optional<std::string>& mode);
  // The access for a file of stored keys. By default, only the owner and a named group may read it.
  FileAccess or_private() const { return {user, group, mode.value_or(group ? 0640 : 0600)}; }
};

// Creates and syncs the file. Its permissions are never wider than the final ones, even briefly.
Result<void> create_file(const std::filesystem::path& path, std::string_view text,
                         const FileAccess& access);

}  // namespace conclave
