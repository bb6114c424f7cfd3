#include "conclave/etcd_snapshot/import.h"

#include <memory>
#include <utility>

#include "conclave/base/crc32c.h"
#include "conclave/etcd_snapshot/bolt_reader.h"
#include "conclave/etcd_snapshot/records.h"
#include "conclave/etcd_snapshot/small_buckets.h"

namespace conclave::etcd_snapshot {
namespace {

using ItemVisitor = std::function<Result<void>(const bolt::Item& item)>;

Result<void> for_each_item(bolt::Cursor cursor, const ItemVisitor& visit) {
  for (;;) {
    const Result<bool> moved = cursor.next();
    if (!moved) return moved.error();
    if (!*moved) return {};
    if (Result<void> visited = visit(cursor.item()); !visited) return visited;
  }
}

// Presents etcd's bucket `key` as the records table. scan() ignores its range and resumes where the
// last scan stopped, which suits replica::SnapshotWriter's sequential reads.
class RecordsInFile final : public NullStorage {
 public:
  explicit RecordsInFile(bolt::Cursor cursor) : cursor_(std::move(cursor)) {}

  Result<void> scan(mvcc::Table, std::string_view, std::string_view,
                    const Visitor& visit) const override {
    for (;; is_pending_ = false) {
      if (!is_pending_) {
        const Result<bool> moved = cursor_.next();
        if (!moved) return moved.error();
        if (!*moved) return {};
      }
      is_pending_ = true;
      const bolt::Item& item = cursor_.item();
      if (!visit(item.key, item.value)) return {};
    }
  }

 private:
  mutable bolt::Cursor cursor_;
  mutable bool is_pending_ = false;  // the cursor's item has not been taken
};

Result<void> write_own_snapshot(replica::SnapshotWriter writer, const ByteSink& sink) {
  for (;;) {
    const Result<std::optional<std::string>> next = writer.next();
    if (!next) return next.error();
    const std::optional<std::string>& chunk = *next;
    if (!chunk) return {};
    if (Result<void> taken = sink(*chunk); !taken) return taken;
  }
}

}  // namespace

Result<Contents> inspect(ByteSource& file, bool counts_keys) {
  Result<bolt::Reader> reader = bolt::Reader::open(file);
  if (!reader) return reader.error();
  const bolt::Layout& layout = reader->layout();
  if (const auto rest = file.size() % layout.page_bytes; rest != 0 && rest != kSha256Bytes) {
    return bolt::damaged_at(file.size() - rest, "it is cut short, or has bytes behind its end");
  }
  HistoryCheck history(counts_keys);
  SmallBuckets buckets;
  std::uint32_t hash = 0;
  const auto read_bucket = [&](const bolt::Item& bucket) -> Result<void> {
    if (!bucket.is_bucket) return bolt::damaged_at(bucket.offset, "this should be a bucket");
    hash = crc32c(bucket.key, hash);
    SmallBucket& values = buckets[std::string(bucket.key)];
    return for_each_item({*reader, bucket}, [&](const bolt::Item& item) -> Result<void> {
      if (item.is_bucket) return bolt::damaged_at(item.offset, "etcd has no bucket here");
      hash = crc32c(item.value, crc32c(item.key, hash));
      if (bucket.key != kRecordsBucket) {
        values.emplace(item.key, BucketValue{std::string(item.value), item.offset});
      } else if (const auto wrong = history.add(item.key, item.value)) {
        return bolt::damaged_at(item.offset, *wrong);
      }
      return {};
    });
  };
  if (auto read = for_each_item(bolt::Cursor(*reader), read_bucket); !read) return read.error();
  if (!buckets.contains(kRecordsBucket) || !buckets.contains("meta")) {
    return Error{Errc::refused, "the file is damaged at byte " +
                                    std::to_string(layout.root * layout.page_bytes) +
                                    ", or not etcd's: it lacks the bucket key or meta"};
  }
  std::vector<std::string> warnings;
  Result<replica::SnapshotState> state = state_of(buckets, history.last_revision(), warnings);
  if (!state) return state.error();
  return Contents{.state = std::move(*state),
                  .record_count = history.record_count(),
                  .hash = hash,
                  .key_count = history.key_count(),
                  .database_bytes = layout.page_count * layout.page_bytes,
                  .version = storage_version_of(buckets),
                  .warnings = std::move(warnings)};
}

Result<void> convert(ByteSource& file, const Contents& contents, const ByteSink& sink) {
  Result<bolt::Reader> reader = bolt::Reader::open(file);
  if (!reader) return reader.error();
  return for_each_item(bolt::Cursor(*reader), [&](const bolt::Item& bucket) -> Result<void> {
    if (bucket.key != kRecordsBucket) return {};
    return write_own_snapshot(
        {contents.state, std::make_shared<RecordsInFile>(bolt::Cursor(*reader, bucket))}, sink);
  });
}

}  // namespace conclave::etcd_snapshot
