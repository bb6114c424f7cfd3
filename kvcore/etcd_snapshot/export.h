#pragma once

#include <functional>

#include "conclave/base/result.h"
#include "conclave/etcd_snapshot/bytes.h"
#include "conclave/replica/snapshots/snapshot.h"

namespace conclave::etcd_snapshot {

// Passes a whole snapshot in our format to the reader, and finishes that.
using SnapshotFeed = std::function<Result<void>(replica::SnapshotReader& reader)>;

// Gives the sink a database that etcd 3.4 to 3.7 open; with its SHA-256 behind it, it is a snapshot
// of etcd's. Calls `feed` twice, and the sink gets nothing until the first call has found no fault.
// Memory grows with leases and accounts, not with the records.
//
// Errors: Errc::corrupt; Errc::refused: a later release wrote it; those of feed and sink.
Result<void> export_database(const SnapshotFeed& feed, const ByteSink& sink);

}  // namespace conclave::etcd_snapshot
