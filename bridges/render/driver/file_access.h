#pragma once

#include <filesystem>
#include <optional>
#include <string>

#include <sys/types.h>

#include "conclave/base/result.h"

namespace conclave::render {

// --owner and --mode: who may read a file that replaces none.
struct FileAccess {
  std::optional<uid_t> user{};
  std::optional<gid_t> group{};
  std::optional<mode_t> mode{};

  // `owner` is USER, USER:GROUP or :GROUP. Errors: invalid_argument, naming the flag.
  static Result<FileAccess> parse(const std::optional<std::string>& owner,
                                  const std::optional<std::string>& mode);

  bool is_given() const { return user || group || mode; }
  // Makes the file and syncs it. At no time can others open it than those who may in the end.
  // Errors: io.
  Result<void> create(const std::filesystem::path& path, const std::string& text) const;
};

}  // namespace conclave::render
