#include "conclave/registry/following/directory_copy.h"

#include <fstream>
#include <map>
#include <system_error>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/crc32c.h"
#include "conclave/base/os/file.h"
#include "conclave/base/os/file_access.h"
#include "conclave/base/text/key_namespace.h"

namespace conclave::registry {
namespace {

constexpr std::string_view kForm = "conclave directory 1\n";
constexpr std::size_t kChecksumBytes = 4;
constexpr std::int64_t kDeletedRevision = -1;
// A cache file below this size is rewritten on each change. For a larger file, we append the
// changes to a separate journal file.
constexpr std::size_t kJournalledBytesMin = 32 << 10;

void append_text(std::string& out, std::string_view text) {
  append_le(out, static_cast<std::uint32_t>(text.size()));
  out += text;
}

std::string take_text(ByteReader& reader) {
  return std::string(reader.take(reader.le<std::uint32_t>().value_or(0)).value_or(""));
}

std::filesystem::path journal_of(const std::filesystem::path& file) {
  return file.parent_path() / ("." + file.filename().string() + ".changes");
}

std::vector<KeyValue> differences(const std::vector<KeyValue>& before,
                                  const std::vector<KeyValue>& after) {
  std::vector<KeyValue> changed;
  auto old = before.begin();
  const auto drop_old = [&] {
    changed.push_back({.key = old++->key, .mod_revision = kDeletedRevision});
  };
  for (const KeyValue& kv : after) {
    while (old != before.end() && old->key < kv.key) drop_old();
    const bool is_known = old != before.end() && old->key == kv.key;
    if (!is_known || *old != kv) changed.push_back(kv);
    if (is_known) ++old;
  }
  while (old != before.end()) drop_old();
  return changed;
}

void replay(std::string_view journal, std::string_view checksum, DirectoryCopy& copy) {
  std::map<std::string, KeyValue> keys;
  for (const KeyValue& kv : std::exchange(copy.kvs, {})) keys[kv.key] = kv;
  ByteReader reader(journal);
  while (const std::optional<DirectoryCopy> change = decode_copy(take_text(reader))) {
    if (change->prefix != checksum) break;
    copy = {copy.prefix, change->cluster_id, change->revision, change->written_ms};
    for (const KeyValue& kv : change->kvs) keys[kv.key] = kv;
  }
  for (auto& [key, kv] : keys) {
    if (kv.mod_revision != kDeletedRevision) copy.kvs.push_back(std::move(kv));
  }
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
  // The fields need no individual checks, because a ByteReader keeps failing after its first error.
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

std::filesystem::path copy_path(const std::filesystem::path& given,
                                std::string_view key_namespace) {
  if (key_namespace.empty()) return given;
  return given.string() + "." + namespace_tag(key_namespace);
}

Result<DirectoryCopy> read_copy(const std::filesystem::path& path) {
  // A file this large is not our cache file. `refused` tells the caller not to overwrite it.
  if (std::error_code unknown;
      std::filesystem::file_size(path, unknown) > kStoreCopyBytesMax && !unknown) {
    return Error{Errc::refused, path.string() + " is " + over_limit_text(kStoreCopyBytesMax)};
  }
  const Result<std::string> text = read_file(path, kStoreCopyBytesMax);
  if (!text) return text.error();
  if (std::optional<DirectoryCopy> copy = decode_copy(*text)) {
    const Result<FilePlace> place = find_place(path);
    if (const Result<std::string> journal =
            read_file(journal_of(place ? place->path : path), kStoreCopyBytesMax)) {
      replay(*journal, text->substr(text->size() - kChecksumBytes), *copy);
    }
    return std::move(*copy);
  }
  // Treat a file of zeros as damaged: some file systems leave zeros behind after a crash.
  const bool is_blank = text->find_first_not_of('\0') == std::string::npos;
  if (is_blank || text->substr(0, kForm.size()) == kForm.substr(0, text->size())) {
    return Error{Errc::corrupt, path.string() + " is damaged"};
  }
  return Error{Errc::refused, path.string() + " is something else than a copy of a directory"};
}

Result<void> write_copy(const std::filesystem::path& path, const DirectoryCopy& copy) {
  const Result<FilePlace> place = find_place(path);
  if (!place) return place.error();
  const std::filesystem::path part = successor_path(place->path);
  std::error_code ignored;
  Result<void> written = std::filesystem::exists(place->path, ignored)
                             ? write_successor(part, place->path, encode(copy))
                             : create_file(part, encode(copy), FileAccess().or_private());
  if (written) written = rename_over(part, place->path);
  std::filesystem::remove(written ? journal_of(place->path) : part, ignored);
  return written;
}

Result<void> CopyWriter::write(DirectoryCopy copy) {
  const Result<FilePlace> place = find_place(path_);
  if (!place || !append_changes(place->path, copy)) {
    file_bytes_ = journal_bytes_ = 0;
    if (Result<void> written = write_copy(path_, copy); !written) return written;
    const std::string text = encode(copy);
    file_bytes_ = text.size();
    checksum_ = text.substr(text.size() - kChecksumBytes);
  }
  written_ = std::move(copy.kvs);
  return {};
}

// The journal is not synced to disk, because a truncated journal still yields a valid older state.
bool CopyWriter::append_changes(const std::filesystem::path& file, const DirectoryCopy& copy) {
  std::error_code absent;
  if (file_bytes_ < kJournalledBytesMin || std::filesystem::file_size(file, absent) != file_bytes_)
    return false;
  std::string record;
  append_text(record, encode(DirectoryCopy{checksum_, copy.cluster_id, copy.revision,
                                           copy.written_ms, differences(written_, copy.kvs)}));
  const std::size_t before = std::exchange(journal_bytes_, journal_bytes_ + record.size());
  if (journal_bytes_ > file_bytes_) return false;
  const std::filesystem::path journal = journal_of(file);
  if (before == 0) return write_successor(journal, file, record).has_value();
  if (std::filesystem::file_size(journal, absent) != before) return false;
  return !(std::ofstream(journal, std::ios::app | std::ios::binary) << record << std::flush).fail();
}

}  // namespace conclave::registry
