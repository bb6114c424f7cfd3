#include "conclave/registry/following/directory_copy.h"

#include <system_error>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/crc32c.h"
#include "conclave/base/os/file.h"

namespace conclave::registry {
namespace {

constexpr std::string_view kForm = "conclave directory 1\n";

void append_text(std::string& out, std::string_view text) {
  append_le(out, static_cast<std::uint32_t>(text.size()));
  out += text;
}

// Reads the parts in turn; once one is missing, all later ones are empty.
class CopyReader {
 public:
  explicit CopyReader(std::string_view bytes) : bytes_(bytes) {}

  template <class T>
  void number(T& into) {
    const auto value = bytes_.le<T>();
    good_ = good_ && value;
    if (good_) into = *value;
  }
  void text(std::string& into) {
    std::uint32_t size = 0;
    number(size);
    const auto value = bytes_.take(size);
    good_ = good_ && value;
    if (good_) into = *value;
  }
  bool good() const { return good_; }
  bool at_end() const { return good_ && bytes_.rest().empty(); }

 private:
  ByteReader bytes_;
  bool good_ = true;
};

}  // namespace

std::string encode(const DirectoryCopy& copy) {
  std::string out(kForm);
  append_text(out, copy.prefix);
  append_le(out, copy.cluster_id);
  append_le(out, copy.revision);
  append_le(out, copy.written_ms);
  append_le(out, static_cast<std::uint64_t>(copy.kvs.size()));
  for (const KeyValue& kv : copy.kvs) {
    append_text(out, kv.key);
    append_text(out, kv.value);
    append_le(out, kv.create_revision);
    append_le(out, kv.mod_revision);
    append_le(out, kv.version);
    append_le(out, kv.lease);
  }
  append_le(out, crc32c(out));
  return out;
}

std::optional<DirectoryCopy> decode_copy(std::string_view text) {
  if (text.size() < kForm.size() + 4 || !text.starts_with(kForm)) return std::nullopt;
  const std::string_view summed = text.substr(0, text.size() - 4);
  if (ByteReader(text.substr(summed.size())).le<std::uint32_t>() != crc32c(summed)) {
    return std::nullopt;
  }
  CopyReader reader(summed.substr(kForm.size()));
  DirectoryCopy copy;
  std::uint64_t count = 0;
  reader.text(copy.prefix);
  reader.number(copy.cluster_id);
  reader.number(copy.revision);
  reader.number(copy.written_ms);
  reader.number(count);
  for (; count > 0 && reader.good(); --count) {
    KeyValue& kv = copy.kvs.emplace_back();
    reader.text(kv.key);
    reader.text(kv.value);
    reader.number(kv.create_revision);
    reader.number(kv.mod_revision);
    reader.number(kv.version);
    reader.number(kv.lease);
  }
  if (!reader.at_end()) return std::nullopt;
  return copy;
}

Result<DirectoryCopy> read_copy(const std::filesystem::path& path) {
  const Result<std::string> text = read_file(path);
  if (!text) return text.error();
  if (std::optional<DirectoryCopy> copy = decode_copy(*text)) return std::move(*copy);
  if (text->substr(0, kForm.size()) == kForm.substr(0, text->size())) {
    return Error{Errc::corrupt, path.string() + " is damaged"};
  }
  return Error{Errc::refused, path.string() + " is something else than a copy of a directory"};
}

Result<void> write_copy(const std::filesystem::path& path, const DirectoryCopy& copy) {
  const Result<FilePlace> place = find_place(path);
  if (!place) return place.error();
  const std::filesystem::path part = successor_path(place->path);
  Result<void> written = write_successor(part, place->path, encode(copy));
  if (written) written = rename_over(part, place->path);
  std::error_code ignored;
  if (!written) std::filesystem::remove(part, ignored);
  return written;
}

}  // namespace conclave::registry
