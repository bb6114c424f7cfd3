#include "conclave/mirror/file_names.h"

#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/split.h"
#include "conclave/base/text/utf8.h"
#include "conclave/session/key_part.h"

namespace conclave::mirror {
namespace {

constexpr std::string_view kEmptyPart = "%empty";

std::string file_name_of(std::string_view part) {
  if (part.empty()) return std::string(kEmptyPart);
  const bool dots = part == "." || part == "..";
  std::string out;
  for (const char c : part) {
    out += dots || c == '%' || is_ascii_control(c) ? "%" + hex_encoded({&c, 1}) : std::string(1, c);
  }
  return out;
}

}  // namespace

std::filesystem::path path_of(std::string_view name) {
  std::string path;
  for (const std::string_view part : split_at(name, '/')) path += "/" + file_name_of(part);
  return path.substr(1);
}

FileRecords decode_records(std::string_view text) {
  FileRecords records;
  std::string name;
  // A last line without its end is what a crash has left.
  while (text.find('\n') != std::string_view::npos) {
    const std::string_view line = take_until(text, '\n');
    if (line == "%-") {
      records.erase(name);
    } else if (line.starts_with("%=")) {
      FileRecord& record = records[name];
      record.former = std::exchange(record.last, leading_integer<Digest>(line.substr(2), 16));
    } else {
      name = line == kEmptyPart ? "" : session::decode_part(line);
      records.try_emplace(name);
    }
  }
  return records;
}

std::string encode_records(const FileRecords& records) {
  std::string text;
  for (const auto& [name, record] : records) {
    text += file_name_of(name) + '\n';
    if (record.former) text += "%=" + hex(*record.former) + '\n';
    if (record.last) text += "%=" + hex(*record.last) + '\n';
  }
  return text;
}

std::string record_lines(std::string_view name, std::optional<Digest> value) {
  return file_name_of(name) + (value ? "\n%=" + hex(*value) + '\n' : "\n%-\n");
}

}  // namespace conclave::mirror
