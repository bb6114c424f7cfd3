#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/lease/lessor.h"
#include "conclave/mvcc/storage.h"
#include "conclave/raft/message.h"
#include "conclave/replica/snapshot.pb.h"

namespace conclave::replica {

// Snapshots as streams of bytes, in the format of SNAPSHOT.md.

// The part of a snapshot that is taken at once: everything but the records.
struct SnapshotState {
  SnapshotHead head;
  std::vector<lease::Record> leases;  // in any order
};

// The message that offers the snapshot with this head to raft.
raft::Message message_of(const SnapshotHead& head);

// Writes a snapshot, piece by piece.
//
// The storage must have committed everything up to the position in the head, and no compaction may
// remove anything from it until the last piece is made. Threads: any, one at a time; next() blocks
// for reads of the storage.
class SnapshotWriter {
 public:
  SnapshotWriter(SnapshotState state, std::shared_ptr<const mvcc::Storage> storage);

  // Returns the next piece, about a MiB; nothing at the end. Errors: the storage's.
  Result<std::optional<std::string>> next();

 private:
  enum class Part { head, leases, records, end, done };

  void add_frame(std::string& out, std::uint8_t kind, std::string_view payload);
  Result<std::string> next_records();

  SnapshotState state_;
  const std::shared_ptr<const mvcc::Storage> storage_;
  Part part_ = Part::head;
  std::size_t next_lease_ = 0;
  std::string next_record_;
  std::uint64_t record_count_ = 0;
  std::uint32_t crc_ = 0;
};

// Changes for a new cluster that begins with a snapshot of another one.
struct NewBeginning {
  std::string membership;
  // If above 0, the new cluster raises its revision by this much and compacts everything older. So
  // it reuses no revision that the old cluster wrote after the snapshot, and watchers get
  // "compacted".
  std::int64_t revision_bump = 0;
};

// Reads a snapshot, however it is cut into pieces, into an empty storage. If finish() was not
// reached, the storage must be thrown away.
class SnapshotReader {
 public:
  // `storage` may be null: then the snapshot is only checked.
  explicit SnapshotReader(mvcc::Storage* storage) : storage_(storage) {}

  // Errors, each final: Errc::corrupt; Errc::refused, a later version wrote it; those of the
  // storage.
  Result<void> add(std::string_view bytes);
  // Ends the snapshot and makes it durable. Errc::corrupt: it was not complete.
  Result<void> finish();

  // Present once the first frame was read.
  const std::optional<SnapshotHead>& head() const { return head_; }
  std::uint64_t lease_count() const { return lease_count_; }
  std::uint64_t record_count() const { return record_count_; }
  std::uint64_t byte_count() const { return byte_count_; }
  std::uint32_t checksum() const { return crc_; }
  // Whether a seal follows the end. Its hash is for the caller to check.
  bool is_sealed() const { return ended_ && !buffer_.empty(); }

  // Called before finish(), which writes the changed head. head() shows the result.
  // Errc::invalid_argument: the revisions would exceed 64 bits.
  Result<void> begin_anew(const NewBeginning& beginning);

 private:
  Result<void> take_frame(std::uint8_t kind, std::string_view payload);
  Result<void> take_head(std::string_view payload);
  Result<void> take_pairs(mvcc::Table table, std::string_view payload, std::uint64_t& count);
  Result<void> take_end(std::string_view payload);
  bool has_whole_seal() const;
  Result<void> commit();

  mvcc::Storage* const storage_;
  std::string buffer_;
  mvcc::Batch batch_;
  std::optional<SnapshotHead> head_;
  std::uint64_t lease_count_ = 0;
  std::uint64_t record_count_ = 0;
  std::uint64_t byte_count_ = 0;
  std::uint32_t crc_ = 0;
  bool ended_ = false;
};

}  // namespace conclave::replica
