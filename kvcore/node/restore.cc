#include "conclave/node/restore.h"

#include <filesystem>
#include <system_error>
#include <utility>
#include <vector>

#include "conclave/auth/accounts.h"
#include "conclave/base/bytes.h"
#include "conclave/base/crc32c.h"
#include "conclave/base/text/format.h"
#include "conclave/etcd_snapshot/export.h"
#include "conclave/etcd_snapshot/records.h"
#include "conclave/lmdb/store.h"
#include "conclave/node/data_directory.h"
#include "conclave/node/identity.h"
#include "conclave/node/snapshot_input.h"
#include "conclave/replica/membership/cluster_start.h"
#include "conclave/replica/snapshots/snapshot.h"
#include "conclave/wal/log.h"

namespace conclave::server {
namespace {

namespace fs = std::filesystem;

using Time = std::chrono::system_clock::time_point;

// A host whose clock was reset starts in 1970 or 2000, so earlier times count as wrong.
constexpr std::chrono::sys_days kEarliest = std::chrono::year(2025) / 1 / 1;

std::int64_t microseconds_of(Time time) {
  return std::chrono::duration_cast<std::chrono::microseconds>(time.time_since_epoch()).count();
}

bool can_follow_clock(std::int64_t revision, Time time) {
  return time >= kEarliest && microseconds_of(time) > revision;
}

std::pair<std::int64_t, replica::Dating> bump_for(std::int64_t revision,
                                                  const FirstRevision& first) {
  if (first.bump) return {*first.bump, replica::Dating::done};
  // If the revision already tracks the clock, the fixed bump would put it twelve days ahead.
  if (revision >= microseconds_of(kEarliest) && !can_follow_clock(revision, first.time)) {
    return {1, replica::Dating::required};
  }
  return {bump_to_time(revision, first.time), replica::Dating::wanted};
}

// Merges the reader's 1 MiB commits into larger batches, since every commit waits for the disk.
class BatchedCommits final : public etcd_snapshot::NullStorage {
 public:
  explicit BatchedCommits(mvcc::Storage& storage) : storage_(&storage) {}

  Result<void> commit(const mvcc::Batch& batch) override {
    batch_.writes.append_range(batch.writes);
    batch_.byte_count += batch.byte_count;
    if (batch_.byte_count < kBatchBytes) return {};
    return storage_->commit(std::exchange(batch_, {}));
  }
  Result<void> sync() override {
    const Result<void> committed = storage_->commit(std::exchange(batch_, {}));
    return committed ? storage_->sync() : committed;
  }

 private:
  static constexpr std::uint64_t kBatchBytes = 16 << 20;

  mvcc::Storage* storage_;
  mvcc::Batch batch_;
};

// The log starts after the snapshot and lists no founders, so the store is never rebuilt from it.
Result<void> make_log(const DataDirectory& directory, const Identity& identity,
                      const replica::SnapshotHead& head) {
  wal::PosixDisk disk;
  wal::Options options;
  options.metadata = encode(LogMetadata{.identity = identity});
  Result<wal::Recovered> created = wal::Log::open(disk, directory.log(), options);
  if (!created) return created.error();
  wal::Log& log = *created->log;
  auto restarted = log.restart_after(head.place().index(), head.place().term());
  if (!restarted) return restarted;
  return log.close();
}

// Members that were restored from different bytes, or with a different bump, must not form one
// cluster, since their states differ. And clients must not mistake the new cluster for the saved
// one. So the snapshot's checksum and the bump go into the cluster's id.
std::string token_of(const std::string& token, const replica::SnapshotReader& reader,
                     std::int64_t revision_bump) {
  return formatted("{} restored {} {}", token, hex(reader.checksum()), revision_bump);
}

Result<SnapshotSummary> restore_into(const DataDirectory& directory, SnapshotInput& input,
                                     NodeOptions options, const FirstRevision& first) {
  if (Result<void> marked = directory.set(Mark::restoring); !marked) return marked.error();
  auto store = lmdb::Store::open(directory.store());
  if (!store) return store.error();
  BatchedCommits commits(**store);
  replica::SnapshotReader reader(&commits);
  if (Result<void> read = input.feed(reader, "restoring"); !read) return read.error();
  // If the snapshot has no head frame, finish() reports the error later.
  const std::int64_t saved = reader.head() ? reader.head()->revision() : 0;
  const auto [revision_bump, dating] = bump_for(saved, first);
  // Two restores must get different cluster ids, even if both raise the revision by a fixed amount.
  if (first.time != Time())
    options.cluster_token += formatted(" at {}", microseconds_of(first.time));
  options.cluster_token = token_of(options.cluster_token, reader, revision_bump);
  replica::Membership members(initial_members(options));
  members.set_dating(dating);
  const replica::NewBeginning beginning{members.encode(), revision_bump};
  Result<SnapshotSummary> summary = input.finish(reader, &beginning);
  if (!summary) return summary;
  if (!first.bump && !can_follow_clock(saved, std::chrono::system_clock::now())) {
    summary->warnings.emplace_back(
        "the clock is wrong, or the snapshot's revision is ahead of it, so another restore may "
        "repeat the fences of this one");
  }
  const Result<Identity> identity = new_identity(options);
  if (!identity) return identity.error();
  if (!options.wal_dir.empty()) {
    if (Result<void> placed = directory.place_log(options.wal_dir); !placed) return placed.error();
  }
  if (Result<void> made = make_log(directory, *identity, reader.head().value()); !made) {
    return made.error();
  }
  if (auto written = directory.write_member(encode(*identity)); !written) return written.error();
  if (Result<void> ended = directory.clear(Mark::restoring); !ended) return ended.error();
  return summary;
}

// Leaves out `lost+found`, which the root of a new file system has.
std::vector<fs::path> entries_of(const std::string& directory, std::error_code& error) {
  std::vector<fs::path> entries(fs::directory_iterator(directory, error), {});
  std::erase_if(entries, [](const fs::path& entry) { return entry.filename() == "lost+found"; });
  return entries;
}

// The directories on the way to `path` that do not exist, the innermost first.
std::vector<fs::path> missing_on_the_way(fs::path path) {
  std::vector<fs::path> missing;
  std::error_code error;
  for (; path.has_relative_path() && !fs::exists(fs::symlink_status(path, error));
       path = path.parent_path()) {
    missing.push_back(path);
  }
  return missing;
}

// Keeps the directory itself if it existed before: it may be a link or a mount point.
void remove_what_was_made(const DataDirectory& directory, const std::vector<fs::path>& missing) {
  std::error_code error;
  const fs::path log_elsewhere = fs::read_symlink(directory.log(), error);
  if (!error) fs::remove_all(log_elsewhere, error);
  for (const fs::path& entry : entries_of(directory.path(), error)) fs::remove_all(entry, error);
  for (const fs::path& made : missing) {
    if (fs::is_directory(fs::symlink_status(made, error))) fs::remove(made, error);
  }
}

Result<void> add_cluster_facts(SnapshotSummary& summary, const replica::SnapshotHead& head) {
  auth::Accounts accounts;
  if (!head.accounts().empty()) {
    if (Result<void> read = accounts.restore(head.accounts()); !read) return read;
  }
  summary.has_authentication = accounts.enabled();
  replica::Membership members;
  if (Result<void> read = members.restore(head.membership()); !read) return read;
  // A wiped cluster keeps its id, but its members' data directories are new.
  summary.history = crc32c(hex(head.cluster_id()) + hex(members.lineage()));
  for (const replica::Member& member : members.all()) {
    summary.history = crc32c(hex(member.data_incarnation), summary.history);
    summary.peer_urls.append_range(member.peer_urls);
  }
  return {};
}

}  // namespace

Result<SnapshotSummary> inspect_snapshot(const std::string& file, const ReadOptions& reading) {
  Result<SnapshotInput> input = SnapshotInput::open(file, SnapshotInput::Use::describe, reading);
  if (!input) return input.error();
  if (const std::optional<SnapshotSummary> summary = input->etcd_summary()) return *summary;
  etcd_snapshot::HistoryCheck history(true);
  etcd_snapshot::SnapshotVisitor visitor(history, {});
  replica::SnapshotReader reader(&visitor);
  if (Result<void> read = input->feed(reader, "checking"); !read) return read.error();
  Result<SnapshotSummary> summary = input->finish(reader);
  if (!summary) return summary;
  summary->keys = history.key_count();
  if (auto added = add_cluster_facts(*summary, reader.head().value()); !added) return added.error();
  return summary;
}

Result<SnapshotSummary> export_snapshot(const std::string& file,
                                        const std::function<Result<void>(std::string_view)>& write,
                                        const ReadOptions& reading) {
  Result<SnapshotInput> input = SnapshotInput::open(file, SnapshotInput::Use::feed_twice, reading);
  if (!input) return input.error();
  SnapshotSummary summary;
  std::string_view step = "planning";
  const auto feed = [&](replica::SnapshotReader& reader) -> Result<void> {
    if (auto read = input->feed(reader, std::exchange(step, "exporting")); !read) return read;
    const Result<SnapshotSummary> finished = input->finish(reader);
    if (!finished) return finished.error();
    summary = *finished;
    return {};
  };
  if (auto written = etcd_snapshot::export_database(feed, write); !written) return written.error();
  return summary;
}

Result<SnapshotSummary> restore_snapshot(const std::string& file, const NodeOptions& options,
                                         const FirstRevision& first, const ReadOptions& reading) {
  if (Result<void> readable = check_member_texts(options); !readable) return readable.error();
  Result<SnapshotInput> input = SnapshotInput::open(file, SnapshotInput::Use::feed_once, reading);
  if (!input) return input.error();
  const AsDataOwner as_owner(options.data_dir, /*is_repair=*/true);
  const DataDirectory directory(options.data_dir);
  std::error_code error;
  std::vector<fs::path> missing = missing_on_the_way(options.wal_dir);
  for (fs::path& each : missing_on_the_way(options.data_dir)) missing.push_back(std::move(each));
  if (Result<void> made = directory.make(); !made) return made.error();
  // Without the lock, two restores could share the directory, and a failure would delete both.
  const auto lock = wal::PosixDisk().lock_directory(options.data_dir);
  if (!lock) return Error{Errc::refused, lock.error().message};
  if (!entries_of(options.data_dir, error).empty() || error) {
    return Error{Errc::refused,
                 options.data_dir + " is not empty; choose a directory that does not exist"};
  }
  const Result<SnapshotSummary> restored = restore_into(directory, *input, options, first);
  if (!restored) remove_what_was_made(directory, missing);
  return restored;
}

std::int64_t bump_to_time(std::int64_t revision, std::chrono::system_clock::time_point time) {
  return can_follow_clock(revision, time) ? microseconds_of(time) - revision
                                          : replica::kRevisionBump;
}

Result<void> check_restore_time(std::int64_t time_s, std::int64_t now_s) {
  constexpr std::int64_t kAgeMaxS = 3600;
  constexpr std::int64_t kSkewMaxS = 300;
  if (time_s < now_s - kAgeMaxS) return Error{Errc::refused, "is more than an hour old"};
  if (time_s > now_s + kSkewMaxS) return Error{Errc::refused, "is ahead of this machine's clock"};
  return {};
}

}  // namespace conclave::server
