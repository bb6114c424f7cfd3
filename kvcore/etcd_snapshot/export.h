#pragma once

#include <functional>

#include "conclave/base/result.h"
#include "conclave/etcd_snapshot/bytes.h"
#include "conclave/replica/snapshots/snapshot.h"

namespace conclave::etcd_snapshot {

// A function that passes a whole Conclave snapshot to `reader`, and then finishes the reader.
using SnapshotFeed = std::function<Result<void>(replica::SnapshotReader& reader)>;

// Converts a Conclave snapshot to a database for etcd 3.4 to 3.7, and writes it to `sink`. Append
// its SHA-256 to get an etcd snapshot. Calls `feed` twice, and writes nothing unless the first pass
// succeeds. Memory use grows with the leases and accounts, but not with the records.
//
// Fails with Errc::corrupt if the snapshot is damaged, or Errc::refused if a later release wrote
// it. Errors of `feed` and `sink` are passed on.
Result<void> export_database(const SnapshotFeed& feed, const ByteSink& sink);

}  // namespace conclave::etcd_snapshot
