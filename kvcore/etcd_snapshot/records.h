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

// etcd keeps the history of all keys in this bucket. Conclave stores the same bytes for a record.
inline constexpr std::string_view kRecordsBucket = "key";
// The highest revision that a file may have. It leaves room for a restore to raise the revision.
inline constexpr std::int64_t kRevisionLimit = std::int64_t{1} << 61;

// Checks that a server could load a history of keys. Add the records in the order of revisions.
class HistoryCheck {
 public:
  // Counting the keys takes about 40 bytes of memory per key.
  explicit HistoryCheck(bool counts_keys) : counts_keys_(counts_keys) {}

  // Returns what is wrong with this record, or nullopt if it is valid. An empty value is valid,
  // because `etcdutl snapshot restore --bump-revision` writes such a record to mark its revision.
  std::optional<std::string> add(std::string_view key, std::string_view value);

  std::int64_t last_revision() const { return last_.main; }
  std::uint64_t record_count() const { return record_count_; }
  // Returns the number of keys that exist after the last record.
  std::uint64_t key_count() const { return key_hashes_.size(); }

 private:
  const bool counts_keys_;
  mvcc::Revision last_;
  mvccpb::KeyValue record_;
  std::uint64_t record_count_ = 0;
  std::unordered_set<std::size_t> key_hashes_;
};

// A storage that discards all writes. The replica's snapshot reader and writer require a storage,
// so subclasses of this class let them stream records without storing any.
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

// Checks the records that a replica::SnapshotReader reads, and passes leases and records to `take`.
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
