#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/node/node.h"

namespace conclave::server {

// Describes the contents of a snapshot file.
struct SnapshotSummary {
  std::int64_t revision = 0;
  std::uint64_t index = 0;  // of the last log entry that it includes
  std::uint64_t records = 0;
  std::uint64_t leases = 0;
  std::uint64_t bytes = 0;
  std::uint32_t checksum = 0;        // of a file of etcd's: the hash that etcdutl shows
  std::uint64_t keys = 0;            // that exist at the revision; only inspect_snapshot() counts
  std::uint64_t database_bytes = 0;  // without what etcd has reserved, and without its SHA-256
  std::string etcd_version{};        // of the file's schema, from etcd 3.6 on
  std::vector<std::string> warnings{};  // what the operator should know before using the data
  // inspect_snapshot() gives the next three only for a snapshot of ours.
  std::uint32_t history = 0;  // changes with a wipe, a restore, a force, or another member
  std::optional<bool> has_authentication{};
  std::vector<std::string> peer_urls{};  // of the saved cluster's members
};

// The functions below take a snapshot of ours, one of etcd 3.4 to 3.7, or the file `db` of a
// stopped etcd; also from a pipe. Their memory does not grow with the values.
struct ReadOptions {
  bool skips_hash_check = false;              // of the SHA-256 at the end
  std::chrono::milliseconds lock_timeout{0};  // the wait for an etcd that still has the file open
  std::stop_token stop{};
  // Called often, for each of several steps through the file. `total_bytes` is 0 for a pipe.
  std::function<void(std::string_view step, std::uint64_t bytes, std::uint64_t total_bytes)>
      on_progress{};
};

// Reads and checks the whole file. Errors: Errc::io; Errc::corrupt, naming the place;
// Errc::refused: a later version wrote it, it is in use, or no snapshot; Errc::cancelled.
Result<SnapshotSummary> inspect_snapshot(const std::string& file, const ReadOptions& reading = {});

// Gives `write` a database that is a snapshot of etcd's once its SHA-256 is appended, with the same
// revisions, leases and accounts. Checks the whole file first. Errors: as above; those of `write`.
Result<SnapshotSummary> export_snapshot(const std::string& file,
                                        const std::function<Result<void>(std::string_view)>& write,
                                        const ReadOptions& reading = {});

struct FirstRevision {
  // Just this far above the snapshot's, and no leader raises it. 0 also preserves the history.
  std::optional<std::int64_t> bump{};
  // Unless it is zero, the data are at this time already, for servers that cannot raise them.
  std::chrono::system_clock::time_point time{};
};

// Makes the data directory of a member of a new cluster, which begins with the keys and leases in
// the file. Leases keep the time that they had left. Call it for every member with the same file
// and the member's own name, and then start all with the same flags.
//
// The new cluster's first leader raises the revision to its clock, and treats all older revisions
// as compacted. Fencing tokens therefore keep increasing, and a watcher that resumes from the old
// cluster gets an error. Members restored from different files, or with a different `first`, do
// not join each other.
//
// Uses these options: name, data_dir, wal_dir, peer_urls, initial_cluster, cluster_token. The
// directory must be absent or empty, and is so again after an error. Errors: as of
// inspect_snapshot(); Errc::refused: the directory is not empty; Errc::invalid_argument: the bump
// is too large.
Result<SnapshotSummary> restore_snapshot(const std::string& file, const NodeOptions& options,
                                         const FirstRevision& first = {},
                                         const ReadOptions& reading = {});

// Returns the bump that takes `revision` to the number of microseconds between 1970 and `time`. No
// cluster makes a million revisions a second, so that number is above every revision of every
// cluster that began in this way before. Such revisions stay exact in JSON until the year 2255.
//
// If the clock is obviously wrong, or `revision` is ahead of it, returns replica::kRevisionBump.
std::int64_t bump_to_time(std::int64_t revision, std::chrono::system_clock::time_point time);

// Checks the time of a restore that an operator has given, in seconds since 1970. An old time is
// probably that of an earlier restore, and a future one would be ahead of the next restore.
// Errors: Errc::refused, with the rest of a sentence that begins with the time.
Result<void> check_restore_time(std::int64_t time_s, std::int64_t now_s);

}  // namespace conclave::server
