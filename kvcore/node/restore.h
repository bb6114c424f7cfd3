#pragma once

#include <cstdint>
#include <string>

#include "conclave/base/result.h"
#include "conclave/node/node.h"
#include "conclave/replica/membership/cluster_start.h"

namespace conclave::server {

// Describes the contents of a snapshot file.
struct SnapshotSummary {
  std::int64_t revision = 0;
  std::uint64_t index = 0;  // of the last log entry that it includes
  std::uint64_t records = 0;
  std::uint64_t leases = 0;
  std::uint64_t bytes = 0;
  std::uint32_t checksum = 0;
};

// Reads and checks the whole file. Errors: Errc::io; Errc::corrupt, naming the place;
// Errc::refused: a later version wrote it.
Result<SnapshotSummary> inspect_snapshot(const std::string& file);

// Makes the data directory of a member of a new cluster, which begins with the keys and leases in
// the file. Leases keep the time that they had left. Call it for every member with the same file
// and the member's own name, and then start all with the same flags.
//
// The new cluster starts `revision_bump` above the snapshot's revision and treats all older
// revisions as compacted. Fencing tokens therefore keep increasing, and a watcher that resumes from
// the old cluster gets an error. A bump of 0 preserves revisions and history, so the new cluster
// reuses revisions that the old one issued after the snapshot. Members restored from different
// files, or with different bumps, do not join each other.
//
// Uses these options: name, data_dir, peer_urls, initial_cluster, cluster_token. The directory must
// be absent or empty, and is so again after an error. Errors: as of inspect_snapshot();
// Errc::refused: the directory is not empty; Errc::invalid_argument: the bump is too large.
Result<SnapshotSummary> restore_snapshot(const std::string& file, const NodeOptions& options,
                                         std::int64_t revision_bump = replica::kRevisionBump);

}  // namespace conclave::server
