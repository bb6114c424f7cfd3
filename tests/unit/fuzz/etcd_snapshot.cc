#include "tests/unit/fuzz/etcd_snapshot.h"

#include "conclave/auth/accounts.h"
#include "conclave/etcd_snapshot/export.h"
#include "conclave/etcd_snapshot/import.h"

#include "tests/unit/fuzz/parsers.h"

namespace conclave::fuzz {

Result<std::string> there_and_back(std::string_view file) {
  BytesInMemory source(file);
  const auto contents = etcd_snapshot::inspect(source, false);
  if (!contents) return contents.error();
  const auto feed = [&](replica::SnapshotReader& reader) {
    const auto add = [&](std::string_view bytes) { return reader.add(bytes); };
    const Result<void> converted = etcd_snapshot::convert(source, *contents, add);
    return converted ? reader.finish() : converted;
  };
  std::string back;
  const auto exported = etcd_snapshot::export_database(feed, [&](std::string_view bytes) {
    back += bytes;
    return Result<void>();
  });
  if (!exported) return exported.error();
  return back;
}

void try_etcd_snapshot(std::string_view bytes) {
  BytesInMemory source(bytes);
  const auto first = etcd_snapshot::inspect(source, true);
  CONCLAVE_CHECK(source.bytes_read() <= bytes.size(), "no byte is read twice");
  if (!first) {
    const Error& error = first.error();
    CONCLAVE_CHECK(
        error.code == Errc::refused || error.message.find("at byte") != std::string::npos,
        "an error says where");
    return;
  }
  const replica::SnapshotHead& head = first->state.head;
  CONCLAVE_CHECK(auth::Accounts().restore(head.accounts()).has_value(), "a server takes the users");
  const Result<std::string> back = there_and_back(bytes);
  CONCLAVE_CHECK(back.has_value(), "what was accepted can be converted");
  BytesInMemory written(*back);
  const auto second = etcd_snapshot::inspect(written, true);
  CONCLAVE_CHECK(second.has_value(), "what was written can be read");
  const replica::SnapshotHead& after = second->state.head;
  CONCLAVE_CHECK(
      after.revision() == head.revision() && after.compact_revision() == head.compact_revision() &&
          after.accounts() == head.accounts() && after.alarms() == head.alarms() &&
          second->record_count == first->record_count && second->key_count == first->key_count &&
          second->state.leases.size() == first->state.leases.size(),
      "nothing is lost on the way");
}

}  // namespace conclave::fuzz
