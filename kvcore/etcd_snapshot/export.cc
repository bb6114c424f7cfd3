#include "conclave/etcd_snapshot/export.h"

#include <algorithm>

#include "conclave/etcd_snapshot/bolt_writer.h"
#include "conclave/etcd_snapshot/records.h"
#include "conclave/etcd_snapshot/small_buckets.h"

namespace conclave::etcd_snapshot {
namespace {

Result<bolt::Layout> write_database(const SnapshotFeed& feed, bolt::Writer writer) {
  replica::SnapshotState state;
  HistoryCheck history(false);
  SnapshotVisitor visitor(history,
                          [&](mvcc::Table table, const std::string& key, const std::string& value) {
                            if (table == mvcc::Table::records) return writer.add(key, value);
                            const Result<lease::Record> record = lease::decode_record(key, value);
                            if (!record) return Result<void>(record.error());
                            state.leases.push_back(*record);
                            return Result<void>();
                          });
  replica::SnapshotReader reader(&visitor);
  if (Result<void> fed = feed(reader); !fed) return fed.error();
  state.head = reader.head().value();
  // etcd derives its revision from these values. If all are too low, add an empty record.
  const std::int64_t revision = state.head.revision();
  if (revision >
      std::max({std::int64_t{1}, history.last_revision(), state.head.compact_revision()})) {
    const Result<void> added = writer.add(mvcc::record_key({revision, 0}, false), "");
    if (!added) return added.error();
  }
  writer.end_bucket(kRecordsBucket);
  const Result<SmallBuckets> buckets = buckets_of(state);
  if (!buckets) return buckets.error();
  for (const auto& [name, values] : *buckets) {
    for (const auto& [key, value] : values) {
      if (Result<void> added = writer.add(key, value.bytes); !added) return added.error();
    }
    writer.end_bucket(name);
  }
  return writer.finish();
}

}  // namespace

Result<void> export_database(const SnapshotFeed& feed, const ByteSink& sink) {
  const auto nowhere = [](std::string_view) { return Result<void>(); };
  const Result<bolt::Layout> planned = write_database(feed, bolt::Writer({}, nowhere));
  if (!planned) return planned.error();
  const Result<bolt::Layout> written = write_database(feed, bolt::Writer(*planned, sink));
  if (!written) return written.error();
  if (*written != *planned) return Error{Errc::io, "the snapshot has changed while it was read"};
  return {};
}

}  // namespace conclave::etcd_snapshot
