#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/store/types.h"

namespace conclave::registry {

// The copy that a directory keeps on disk, so that it can start while the store is away.
struct DirectoryCopy {
  std::string prefix{};  // of the keys that it follows
  std::uint64_t cluster_id = 0;
  std::int64_t revision = 0;
  std::int64_t written_ms = 0;  // by the wall clock, in milliseconds since 1970
  std::vector<KeyValue> kvs{};
};

// The file starts with a line that names the format. The fields below follow. Strings (prefix, key,
// value) have a 4-byte length in front, and numbers take 8 bytes:
//
//   prefix cluster_id revision written_ms count
//   { key value create_revision mod_revision version lease }
//
// and at the end the CRC-32C of all before it, in 4 bytes. Everything is little-endian.
std::string encode(const DirectoryCopy& copy);
// nullopt: the text is damaged, or of another form.
std::optional<DirectoryCopy> decode_copy(std::string_view text);

// Errors: io, with the path; not_found: there is no such file; corrupt: it is damaged; refused: it
// is something else.
Result<DirectoryCopy> read_copy(const std::filesystem::path& path);
// Replaces the file as a whole, or the one that a symbolic link leads to. Errors: io, with the
// path; the old file stays then.
Result<void> write_copy(const std::filesystem::path& path, const DirectoryCopy& copy);

}  // namespace conclave::registry
