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

struct SnapshotSummary {
  std::int64_t revision = 0;
  std::uint64_t index = 0;  // the index of the last log entry that the snapshot includes
  std::uint64_t records = 0;
  std::uint64_t leases = 0;
  std::uint64_t bytes = 0;
  std::uint32_t checksum = 0;           // for an etcd file, this is the hash that etcdutl shows
  std::uint64_t keys = 0;               // the number of live keys; set only by inspect_snapshot()
  std::uint64_t database_bytes = 0;     // the size without etcd's reserved space and the SHA-256
  std::string etcd_version{};           // the storage version of a file from etcd 3.6 or later
  std::vector<std::string> warnings{};  // what the operator should know before using the data
  // Only inspect_snapshot() sets the next three fields, and only for a Conclave snapshot.
  // A hash that changes after a wipe, a restore, --force-new-cluster or a change of members.
  std::uint32_t history = 0;
  std::optional<bool> has_authentication{};
  std::vector<std::string> peer_urls{};  // the peer URLs of the saved cluster's members
};

// The functions below read a Conclave snapshot, a snapshot of etcd 3.4 to 3.7, or the `db` file of
// a stopped etcd. The input may be a pipe. Memory use does not grow with the stored values.
struct ReadOptions {
  bool skips_hash_check = false;              // if true, the trailing SHA-256 is not verified
  std::chrono::milliseconds lock_timeout{0};  // how long to wait for etcd to release the file
  std::stop_token stop{};
  // Reports the progress of each pass through the file. `total_bytes` is 0 for a pipe.
  std::function<void(std::string_view step, std::uint64_t bytes, std::uint64_t total_bytes)>
      on_progress{};
};

// Reads and checks the whole file. Fails with Errc::io, Errc::corrupt or Errc::cancelled. Fails
// with Errc::refused if the file is from a later version, is in use, or is not a snapshot.
Result<SnapshotSummary> inspect_snapshot(const std::string& file, const ReadOptions& reading = {});

// Checks the whole file as inspect_snapshot() does, and then passes it to `write` as an etcd
// database with the same revisions, leases and accounts. Append its SHA-256 to get a snapshot.
Result<SnapshotSummary> export_snapshot(const std::string& file,
                                        const std::function<Result<void>(std::string_view)>& write,
                                        const ReadOptions& reading = {});

struct FirstRevision {
  // If set, the restore raises the revision by exactly this amount, and the first Raft leader does
  // not raise it further. A bump of 0 also preserves the history.
  std::optional<std::int64_t> bump{};
  // If nonzero, the restore itself raises the revision to this time, in microseconds since 1970.
  std::chrono::system_clock::time_point time{};
};

// Creates the data directory for one member of a new cluster, with the keys and leases in `file`.
// Leases keep their remaining time. Call this for every member, with the same file and that
// member's name, and then start all members with the same flags.
//
// The first Raft leader raises the revision to the time in microseconds, and treats all older
// revisions as compacted. So fencing tokens keep increasing, and a watcher that resumes from the
// old cluster gets an error. Members that were restored from different files, or with a different
// `first`, do not join each other.
//
// Uses the options name, data_dir, wal_dir, peer_urls, initial_cluster and cluster_token. The
// directory must be absent or empty, and is left that way after an error. Fails as
// inspect_snapshot() does, with Errc::refused if the directory is not empty, and with
// Errc::invalid_argument if the bump is too large.
Result<SnapshotSummary> restore_snapshot(const std::string& file, const NodeOptions& options,
                                         const FirstRevision& first = {},
                                         const ReadOptions& reading = {});

// Returns the amount that raises `revision` to `time`, counted in microseconds since 1970. No
// cluster creates a million revisions a second, so the new revision exceeds every revision of any
// cluster that was restored this way earlier. Such revisions stay exact in JSON until the year
// 2255. Returns replica::kRevisionBump if the clock is obviously wrong or behind `revision`.
std::int64_t bump_to_time(std::int64_t revision, std::chrono::system_clock::time_point time);

// Checks a restore time that the operator gave, in seconds since 1970. An old time was probably
// copied from an earlier restore, and a future time would be ahead of the next restore. Both fail
// with Errc::refused and a message such as "is more than an hour old".
Result<void> check_restore_time(std::int64_t time_s, std::int64_t now_s);

}  // namespace conclave::server
