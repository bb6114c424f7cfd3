#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/etcd_snapshot/bytes.h"
#include "conclave/replica/snapshots/snapshot.h"

namespace conclave::etcd_snapshot {

// These functions read a snapshot of etcd 3.4 to 3.7, or an etcd member's `db` file. Memory use
// grows with the leases and accounts, but not with the records.

// An etcd snapshot ends with the SHA-256 of the preceding bytes. A `db` file has no such hash.
inline constexpr std::uint64_t kSha256Bytes = 32;
constexpr bool ends_with_sha256(std::uint64_t file_bytes) {
  return file_bytes % 512 == kSha256Bytes;
}

struct Contents {
  replica::SnapshotState state{};
  std::uint64_t record_count = 0;
  // The next four fields match the output of `etcdutl snapshot status`.
  std::uint32_t hash = 0;
  std::uint64_t key_count = 0;  // 0 unless inspect() was called with `counts_keys`
  std::uint64_t database_bytes = 0;
  std::string version{};

  std::vector<std::string> warnings{};  // describes data that the import had to rewrite
};

// Checks every page and record, but not the SHA-256. Fails with Errc::corrupt and the byte offset
// if the file is damaged, or with Errc::refused if it is not an etcd file or cannot be imported.
// Errors of `file` are passed on.
Result<Contents> inspect(ByteSource& file, bool counts_keys);

// Writes `file` to `sink` as a Conclave snapshot (replica/SNAPSHOT.md), without the seal. Pass the
// `contents` that inspect() returned. The output is deterministic. Passes on I/O errors.
Result<void> convert(ByteSource& file, const Contents& contents, const ByteSink& sink);

}  // namespace conclave::etcd_snapshot
