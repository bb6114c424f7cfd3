#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_set>
#include <utility>

#include "conclave/api/kv.pb.h"
#include "conclave/mvcc/revision.h"
#include "conclave/mvcc/storage.h"

namespace conclave::etcd_snapshot {

// The history of the keys. Its records have the same bytes in etcd's bucket `key` as in our store.

inline constexpr std::string_view kRecordsBucket = "key";
// Leaves room for the revisions that a restore skips.
inline constexpr std::int64_t kRevisionLimit = std::int64_t{1} << 61;

// Checks that a server can load the records of a history, which come in order.
class HistoryCheck {
 public:
  // Counting the keys takes about 40 bytes of memory for each.
  explicit HistoryCheck(bool counts_keys) : counts_keys_(counts_keys) {}

  // Returns what is wrong with this record, if anything. One without a value only holds its
  // revision: `etcdutl snapshot restore --bump-revision` leaves such a record.
  std::optional<std::string> add(std::string_view key, std::string_view value);

  std::int64_t last_revision() const { return last_.main; }
  std::uint64_t record_count() const { return record_count_; }
  // Of the keys that exist after the last record.
  std::uint64_t key_count() const { return key_hashes_.size(); }

 private:
  const bool counts_keys_;
  mvcc::Revision last_;
  mvccpb::KeyValue record_;
  std::uint64_t record_count_ = 0;
  std::unordered_set<std::size_t> key_hashes_;
};

// A storage that holds nothing. replica's reader and writer of snapshots work on a storage, and the
// classes derived from this one stream through them.
class NullStorage : public mvcc::Storage {
 public:
  Result<void> commit(const mvcc::Batch&) override { return {}; }
  Result<void> sync() override { return {}; }
  Result<std::optional<std::string>> get(mvcc::Table, std::string_view) const override {
    return std::optional<std::string>();
  }
  Result<void> scan(mvcc::Table, std::string_view, std::string_view,
                    const Visitor&) const override {
    return {};
  }
  std::uint64_t size_bytes() const override { return 0; }
  std::uint64_t size_in_use_bytes() const override { return 0; }
};

// Hands on each lease and each checked record that a replica::SnapshotReader reads.
class SnapshotVisitor final : public NullStorage {
 public:
  using Consumer = std::function<Result<void>(mvcc::Table table, const std::string& key,
                                              const std::string& value)>;
  // `take` may be empty.
  SnapshotVisitor(HistoryCheck& history, Consumer take)
      : history_(&history), take_(std::move(take)) {}

  Result<void> commit(const mvcc::Batch& batch) override;

 private:
  HistoryCheck* history_;
  Consumer take_;
};

}  // namespace conclave::etcd_snapshot
