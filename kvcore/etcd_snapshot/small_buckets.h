#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/replica/snapshots/snapshot.h"

namespace conclave::etcd_snapshot {

// Everything in etcd's file but the records: leases, users, roles, alarms and the compact revision.
// These buckets are held in memory, as a server holds them.

struct BucketValue {
  std::string bytes{};
  std::uint64_t offset = 0;  // in the file that was read, for errors
};
using SmallBucket = std::map<std::string, BucketValue, std::less<>>;
using SmallBuckets = std::map<std::string, SmallBucket, std::less<>>;

// `last_revision` is that of the last record. The result has no members. `warnings` gets a
// sentence for each role whose permissions had to be rewritten. Errors: Errc::corrupt,
// with the place; Errc::refused: a later etcd wrote it, or it has a name that we cannot store.
Result<replica::SnapshotState> state_of(const SmallBuckets& buckets, std::int64_t last_revision,
                                        std::vector<std::string>& warnings);

// The reverse, as every etcd from 3.4 on takes it. Errors: Errc::corrupt; Errc::refused: a later
// release wrote the state.
Result<SmallBuckets> buckets_of(const replica::SnapshotState& state);

// Such as "3.7.0"; empty before etcd 3.6.
std::string storage_version_of(const SmallBuckets& buckets);

}  // namespace conclave::etcd_snapshot
