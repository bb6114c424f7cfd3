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

// A snapshot in a file or pipe, ours or etcd's. Errors are those of inspect_snapshot(), and name
// the path.
class SnapshotInput final : private etcd_snapshot::ByteSource {
 public:
  enum class Use : std::uint8_t { feed_once, feed_twice, describe };

  // Checks a file of etcd's as a whole. What comes from a pipe is first copied to a temporary file,
  // unless it is our format and is read once.
  static Result<SnapshotInput> open(const std::string& path, Use use, const ReadOptions& options);

  // Passes the snapshot to the reader, in our format. `step` names this pass in the progress.
  Result<void> feed(replica::SnapshotReader& reader, std::string_view step);
  // Finishes the reader that was fed, as a new cluster if there is a `beginning`.
  Result<SnapshotSummary> finish(replica::SnapshotReader& reader,
                                 const replica::NewBeginning* beginning = nullptr) const;
  // Present for a file of etcd's, which need not be fed for this.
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
  std::optional<std::uint64_t> size_;  // empty: a pipe
  std::string beginning_;              // by which the format was told
  std::optional<etcd_snapshot::Contents> etcd_;
  bool is_hash_checked_ = false;
  std::string_view step_;
  std::uint64_t step_bytes_ = 0;
};

}  // namespace conclave::server
