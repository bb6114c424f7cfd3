#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/etcd_snapshot/bytes.h"
#include "conclave/replica/snapshots/snapshot.h"

namespace conclave::etcd_snapshot {

// Reads a snapshot of etcd 3.4 to 3.7, or the file `db` of a member. Memory grows with leases and
// accounts, not with the records.

// A snapshot ends with the SHA-256 of all before it; a `db` does not.
inline constexpr std::uint64_t kSha256Bytes = 32;
constexpr bool ends_with_sha256(std::uint64_t file_bytes) {
  return file_bytes % 512 == kSha256Bytes;
}

struct Contents {
  replica::SnapshotState state{};
  std::uint64_t record_count = 0;
  // As `etcdutl snapshot status` has them:
  std::uint32_t hash = 0;
  std::uint64_t key_count = 0;  // 0 unless asked for
  std::uint64_t database_bytes = 0;
  std::string version{};

  std::vector<std::string> warnings{};  // about what `state` has in another form than the file
};

// Checks every page and record, but not the SHA-256. Errors: Errc::corrupt, naming the byte;
// Errc::refused: it is not etcd's, or cannot be taken over; the source's.
Result<Contents> inspect(ByteSource& file, bool counts_keys);

// Gives the sink a snapshot in our format (replica/SNAPSHOT.md), without a seal. `contents` are
// what inspect() returned. The same file always gives the same bytes. Errors: those of the ports.
Result<void> convert(ByteSource& file, const Contents& contents, const ByteSink& sink);

}  // namespace conclave::etcd_snapshot
