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

std::string take_text(ByteReader& reader) {
  return std::string(reader.take(reader.le<std::uint32_t>().value_or(0)).value_or(""));
}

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
  // Once a read has failed, all later ones fail too.
  ByteReader reader(summed.substr(kForm.size()));
  const auto number = [&reader] { return reader.le<std::int64_t>().value_or(0); };
  const auto is_intact = [&reader] { return reader.take(0).has_value(); };
  DirectoryCopy copy{.prefix = take_text(reader),
                     .cluster_id = static_cast<std::uint64_t>(number()),
                     .revision = number(),
                     .written_ms = number()};
  for (auto count = static_cast<std::uint64_t>(number()); count > 0 && is_intact(); --count) {
    copy.kvs.push_back({.key = take_text(reader),
                        .value = take_text(reader),
                        .create_revision = number(),
                        .mod_revision = number(),
                        .version = number(),
                        .lease = number()});
  }
  if (!is_intact() || !reader.rest().empty()) return std::nullopt;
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
