#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "conclave/base/os/unique_fd.h"
#include "conclave/base/result.h"
#include "conclave/etcd_snapshot/import.h"
#include "conclave/node/restore.h"
#include "conclave/replica/snapshots/snapshot.h"

namespace conclave::server {

// Reads a Conclave or etcd snapshot from a file or a pipe. Its methods return the same errors as
// inspect_snapshot(), with the path in the message.
class SnapshotInput final : private etcd_snapshot::ByteSource {
 public:
  enum class Use : std::uint8_t { feed_once, feed_twice, describe };

  // Opens the snapshot, and checks an etcd file completely. Input from a pipe is first copied to a
  // temporary file, unless it is a Conclave snapshot that will be read only once.
  static Result<SnapshotInput> open(const std::string& path, Use use, const ReadOptions& options);

  // Passes the snapshot to `reader` in Conclave's format. `step` labels the progress reports.
  Result<void> feed(replica::SnapshotReader& reader, std::string_view step);
  // Finishes `reader` after feed(). If `beginning` is given, the data start a new cluster.
  Result<SnapshotSummary> finish(replica::SnapshotReader& reader,
                                 const replica::NewBeginning* beginning = nullptr) const;
  // Returns the summary of an etcd file, even before feed(). Returns nullopt for a Conclave file.
  std::optional<SnapshotSummary> etcd_summary() const;

 private:
  SnapshotInput(std::string path, UniqueFd file, ReadOptions options);

  std::uint64_t size() const override { return size_.value_or(0); }
  Result<void> read(std::uint64_t offset, std::size_t count, std::string& out) override;

  Result<void> prepare(Use use);
  Result<void> wait_for_lock() const;
  Result<void> read_pipe(std::size_t count, std::string& out);
  Result<void> read_through(std::string_view step, const etcd_snapshot::ByteSink& sink);
  Result<void> copy_to_temporary_file();
  Result<void> check_etcd_file(bool counts_keys);
  void begin_step(std::string_view step);
  Result<void> note_progress(std::size_t count);
  Error wrong_hash() const;
  Error with_path(Error error) const;

  std::string path_;
  UniqueFd file_;
  ReadOptions options_;
  std::optional<std::uint64_t> size_;  // nullopt for a pipe
  std::string beginning_;              // the first bytes, which were read to detect the format
  std::optional<etcd_snapshot::Contents> etcd_;
  bool is_hash_checked_ = false;
  std::string_view step_;
  std::uint64_t step_bytes_ = 0;
};

}  // namespace conclave::server
