#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include <sys/types.h>

#include "conclave/base/result.h"
#include "conclave/raft/log.h"

namespace conclave::server {

// The files below whose mere presence says something.
enum class Mark : std::uint8_t { removed, alone, restoring, repairing, halted, revision };

// The files in a member's data directory, and the operations on them that must survive a crash at
// any point:
//
//   log/           the Raft log; a link if --wal-dir named another place
//   store/         the LMDB store
//   member         the identity of this member; a first start writes it after log and store
//   restoring      a snapshot is being restored into this directory, which no member may use yet
//   incoming/      the store that a snapshot from another member is written to
//   replaced/      the store before the last snapshot, until the log is replaced, too
//   installing     exists while a snapshot replaces store and log: the log's new beginning
//   damaged        the log lacks entries that this member had acknowledged; holds the reason
//   repairing      this member was damaged, and does not vote until it has all data again
//   damaged-N/     damaged files, kept for an operator to examine
//   halted         the members have two histories; holds the term in which this one has halted
//   removed        the cluster has removed this member; holds "1", or why a peer has banished it
//   alone          --force-new-cluster was carried out, and is ignored at later starts
//   revision       as of the last start or snapshot, for `conclave setup restore` to begin above
//   revocations    the revoked certificates; conclaved/revocation_keeper.h writes this file
//
// Threads: none of its own; calls block for the disk. Errors: Errc::io with the path.
class DataDirectory {
 public:
  explicit DataDirectory(std::string path) : path_(std::move(path)) {}

  const std::string& path() const { return path_; }
  std::string log() const { return path_ + "/log"; }
  std::string store() const { return path_ + "/store"; }
  std::string incoming() const { return path_ + "/incoming"; }

  // Returns the contents of `member`, if the file exists. Errc::corrupt: it is damaged.
  Result<std::optional<std::string>> read_member() const;
  Result<void> write_member(const std::string& bytes) const;

  // Returns the metadata of the log, if there is one. Errc::io also if log/ is a link that leads
  // nowhere, since its disk may only not be mounted.
  Result<std::optional<std::string>> read_log_metadata() const;
  Result<bool> has_store() const;
  // Whether there is any file that a member writes only after its log.
  Result<bool> has_later_files() const;

  // The logs that place_log() has made below `elsewhere`, for any member.
  struct PlacedLog {
    std::string path;
    std::string metadata;
    std::optional<bool> is_of_this_directory;  // empty: the log does not say
  };
  Result<std::vector<PlacedLog>> logs_below(const std::string& elsewhere) const;

  // Makes the directory with mode 0700. No error if it exists.
  Result<void> make() const;
  // Makes a directory for a new log below `elsewhere`, which is created if absent, and links to it.
  // An existing log stays where it is.
  Result<void> place_log(const std::string& elsewhere) const;
  // Returns a check that fails with Errc::io if log or store were deleted or moved under a running
  // member. Writes to the open files would go on succeeding, and all be lost with the process. A
  // part that only cannot be looked at counts as present, as does a log that is on no real disk.
  //
  // Make the check once the log is open. Run it on the thread that exchanges the store's files, so
  // that it never sees them half-way.
  std::function<Result<void>()> presence_check() const;

  Result<void> clear_incoming() const;

  // Replaces store/ by incoming/, which must be complete and durable. Afterwards the log has to
  // begin after `position`; then call end_installation().
  Result<void> install(raft::LogPosition position) const;
  Result<void> end_installation() const;
  // Call it after a start. If the last process ended during an installation, completes the exchange
  // of the stores, and returns the position after which the log has to begin.
  Result<std::optional<raft::LogPosition>> resume_installation() const;

  // Records damage that a member finds while it runs. The next start reads the reason, and puts log
  // and store aside.
  Result<void> mark_damaged(const std::string& reason) const;
  Result<std::optional<std::string>> damage() const;

  // Setting and clearing a mark is durable.
  std::string path_of(Mark mark) const;
  Result<bool> has(Mark mark) const;
  Result<void> set(Mark mark, std::uint64_t number = 1) const {
    return write_durably(path_of(mark), std::to_string(number) + "\n");
  }
  Result<void> clear(Mark mark) const { return remove_durably(path_of(mark)); }
  // Only if revisions were ever skipped. Ignores errors, so that a full disk stops no start.
  void record_revision(std::int64_t revision) const;
  Result<void> mark_banished(const std::string& reason) const {
    return write_durably(path_of(Mark::removed), reason);
  }
  // The reason that mark_banished() has recorded; empty if `removed` is a plain mark, or absent.
  std::string banishment() const;
  // Sets `alone`, and clears `removed` and `halted`.
  Result<void> mark_alone() const;
  // Sets `repairing`, without a moment in which a mark that was there is missing.
  Result<void> mark_repairing() const;
  // Moves log and store to damaged-N, durably, and returns its path. From then on the mark
  // `repairing` is set.
  Result<std::string> put_aside() const;

 private:
  std::string replaced() const { return path_ + "/replaced"; }
  std::string installing() const { return path_ + "/installing"; }
  std::string damaged() const { return path_ + "/damaged"; }
  std::string member() const { return path_ + "/member"; }
  Result<void> write_durably(const std::string& file, const std::string& bytes) const;
  Result<void> remove_durably(const std::string& file) const;
  Result<void> exchange_stores() const;
  Result<bool> has_log_directory() const;

  const std::string path_;
};

// Errc::refused if `path` passes a link of another user than root, and ends at what is not theirs.
Result<void> check_links_to(const std::string& path);

// While this object lives, root has only the write rights of the user who owns the data at `path`,
// or a link on the way, in this thread and in new ones. So new files belong to that user, whose
// links lead to nothing that they could not change themselves. Root can still read its keys.
//
// It does nothing for other users, or where the system forbids it. Unless the user has put a link
// there, root also stays root if the data are root's, or if there are none yet and neither
// `is_repair` (a force or a restore) nor the user is that of the systemd unit.
class AsDataOwner {
 public:
  AsDataOwner(const std::string& path, bool is_repair);
  AsDataOwner(const AsDataOwner&) = delete;
  ~AsDataOwner();

 private:
  std::optional<std::vector<gid_t>> former_groups_;  // empty: nothing was changed
};

}  // namespace conclave::server
