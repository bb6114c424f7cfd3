#include "conclave/etcd_snapshot/records.h"

#include <limits>

#include "conclave/base/text/format.h"

namespace conclave::etcd_snapshot {

std::optional<std::string> HistoryCheck::add(std::string_view key, std::string_view value) {
  const std::optional<mvcc::RecordKey> parsed = mvcc::parse_record_key(key);
  if (!parsed) return "the key of a record is no revision";
  const mvcc::Revision revision = parsed->revision;
  const auto wrong = [&](const char* what) {
    return formatted("the record of revision {} {}", revision.main, what);
  };
  if (revision <= last_ || revision.main < 1 || revision.main > kRevisionLimit ||
      revision.sub < 0 || revision.sub > std::numeric_limits<std::uint32_t>::max()) {
    return wrong("is out of order");
  }
  last_ = revision;
  if (value.empty() && !parsed->deletion) return std::nullopt;
  if (value.size() > std::numeric_limits<int>::max() ||
      !record_.ParseFromArray(value.data(), static_cast<int>(value.size())) ||
      record_.key().empty()) {
    return wrong("cannot be read");
  }
  if (!parsed->deletion &&
      (record_.mod_revision() != revision.main || record_.version() < 1 ||
       record_.create_revision() < 1 || record_.create_revision() > revision.main)) {
    return wrong("has numbers that do not go with it");
  }
  ++record_count_;
  if (!counts_keys_) return std::nullopt;
  const std::size_t hash = std::hash<std::string>()(record_.key());
  if (parsed->deletion) {
    key_hashes_.erase(hash);
  } else {
    key_hashes_.insert(hash);
  }
  return std::nullopt;
}

Result<void> SnapshotVisitor::commit(const mvcc::Batch& batch) {
  for (const mvcc::Write& write : batch.writes) {
    if (write.table == mvcc::Table::meta || !write.value) continue;
    const std::string& value = *write.value;
    if (write.table == mvcc::Table::records) {
      if (const auto wrong = history_->add(write.key, value)) {
        return Error{Errc::corrupt, "the snapshot is damaged: " + *wrong};
      }
    }
    if (!take_) continue;
    if (Result<void> taken = take_(write.table, write.key, value); !taken) return taken;
  }
  return {};
}

}  // namespace conclave::etcd_snapshot
