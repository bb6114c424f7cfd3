#include "conclave/mirror/file_names.h"

#include <algorithm>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/mirror/state.h"
#include "conclave/session/key_part.h"

namespace conclave::mirror {
namespace {

constexpr std::string_view kEmptyPart = "%empty";

std::string file_name_of(std::string_view part) {
  if (part.empty()) return std::string(kEmptyPart);
  const bool dots = part == "." || part == "..";
  std::string out;
  for (const char c : part) {
    const auto byte = static_cast<unsigned char>(c);
    if (dots || c == '%' || byte < 0x20 || byte == 0x7f) {
      out += (byte < 0x10 ? "%0" : "%") + hex(byte);
    } else {
      out += c;
    }
  }
  return out;
}

}  // namespace

std::filesystem::path path_of(std::string_view name) {
  std::string path;
  for (std::size_t begin = 0; begin <= name.size();) {
    const std::size_t end = std::min(name.find('/', begin), name.size());
    path += (begin == 0 ? "" : "/") + file_name_of(name.substr(begin, end - begin));
    begin = end + 1;
  }
  return path;
}

FileRecords decode_records(std::string_view text) {
  FileRecords records;
  std::string name;
  // A last line without its end is what a crash has left.
  for (std::size_t end = text.find('\n'); end != std::string_view::npos; end = text.find('\n')) {
    const std::string_view line = text.substr(0, end);
    text.remove_prefix(end + 1);
    if (line == "%-") {
      records.erase(name);
    } else if (line.starts_with("%=")) {
      FileRecord& record = records[name];
      record.former = std::exchange(record.last, from_hex(line.substr(2)));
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
