#pragma once

#include <cstddef>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "conclave/base/digest.h"

namespace conclave::mirror {

// How keys become files, and the list of the files that a mirror has written. Pure.

// Each "/" begins a folder. "%" and control characters are written as %25 and so on, an empty part
// as %empty, and the parts "." and ".." as %2e and %2e%2e.
std::filesystem::path path_of(std::string_view name);

// The values that a mirror may have left in a file: it records a new one before it writes it.
struct FileRecord {
  std::optional<Digest> last{};  // nullopt: the mirror of an earlier release has written the file
  std::optional<Digest> former{};
};
using FileRecords = std::map<std::string, FileRecord>;

// The list has a name on each line. A line "%=DIGEST" after it gives the file's next value, and a
// line "%-" says that the file is gone. So a change is appended, however long the list is.
FileRecords decode_records(std::string_view text);
std::string encode_records(const FileRecords& records);
// The lines for one change; nullopt: the file is gone.
std::string record_lines(std::string_view name, std::optional<Digest> value);

}  // namespace conclave::mirror
