#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/replica/snapshots/snapshot.h"

namespace conclave::etcd_snapshot {

// The small buckets of an etcd file hold everything except the history of keys: leases, users,
// roles, alarms and the compact revision. They are kept in memory, as they are in a server.

struct BucketValue {
  std::string bytes{};
  std::uint64_t offset = 0;  // the position in the input file, for error messages
};
using SmallBucket = std::map<std::string, BucketValue, std::less<>>;
using SmallBuckets = std::map<std::string, SmallBucket, std::less<>>;

// Converts etcd's buckets to a snapshot state without members. `last_revision` is the last record's
// revision. Adds a warning for each role whose permissions had to be rewritten. Fails with
// Errc::corrupt, or with Errc::refused if the file is too new or has a name that we cannot store.
Result<replica::SnapshotState> state_of(const SmallBuckets& buckets, std::int64_t last_revision,
                                        std::vector<std::string>& warnings);

// Converts a snapshot state to buckets that etcd 3.4 and later can read. Fails with Errc::corrupt
// if the state is damaged, or Errc::refused if a later release wrote it.
Result<SmallBuckets> buckets_of(const replica::SnapshotState& state);

// Returns the file's storage version, such as "3.7.0", or "" if etcd before 3.6 wrote the file.
std::string storage_version_of(const SmallBuckets& buckets);

}  // namespace conclave::etcd_snapshot
