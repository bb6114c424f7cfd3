#include "conclave/node/restore.h"

#include <filesystem>
#include <fstream>
#include <system_error>
#include <vector>

#include "conclave/base/bytes.h"
#include "conclave/lmdb/store.h"
#include "conclave/node/data_directory.h"
#include "conclave/node/identity.h"
#include "conclave/node/member_texts.h"
#include "conclave/node/snapshot_seal.h"
#include "conclave/replica/snapshots/snapshot.h"
#include "conclave/wal/log.h"

namespace conclave::server {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kPieceBytes = 1 << 20;

// Recognises a snapshot of etcd's, which is a bbolt file, by its first bytes.
bool is_of_etcd(std::string_view bytes) {
  constexpr std::string_view kMagic = "\xed\xda\x0c\xed";
  constexpr std::size_t kMagicAt = 16;
  return bytes.size() > kMagicAt && bytes.substr(kMagicAt).starts_with(kMagic);
}

// Passes the whole file to the reader, and checks its hash. The caller finishes the reader.
Result<void> read_all(const std::string& path, replica::SnapshotReader& reader) {
  std::ifstream file(path, std::ios::binary);
  if (!file) return Error{Errc::io, "cannot read " + path};
  std::vector<char> piece(kPieceBytes);
  SealCheck seal;
  while (file) {
    file.read(piece.data(), static_cast<std::streamsize>(piece.size()));
    const std::string_view bytes(piece.data(), static_cast<std::size_t>(file.gcount()));
    seal.add(bytes);
    if (reader.byte_count() == 0 && is_of_etcd(bytes)) {
      return Error{Errc::refused, path + " is a snapshot of etcd's, which only etcd can read; " +
                                      "etcdctl make-mirror copies keys from a running etcd"};
    }
    if (Result<void> added = reader.add(bytes); !added) {
      return Error{added.error().code, path + ": " + added.error().message};
    }
  }
  if (file.bad()) return Error{Errc::io, "cannot read " + path};
  if (reader.is_sealed() && !seal.holds()) {
    return Error{Errc::corrupt, path + ": the snapshot is damaged: its SHA-256 is wrong"};
  }
  return {};
}

Result<SnapshotSummary> finish(const std::string& path, replica::SnapshotReader& reader) {
  if (Result<void> finished = reader.finish(); !finished) {
    return Error{finished.error().code, path + ": " + finished.error().message};
  }
  return SnapshotSummary{reader.head()->revision(), reader.head()->place().index(),
                         reader.record_count(),     reader.lease_count(),
                         reader.byte_count(),       reader.checksum()};
}

// The log begins after the snapshot and names no founders, so no store is ever made from it alone.
Result<void> make_log(const DataDirectory& directory, const Identity& identity,
                      const replica::SnapshotHead& head) {
  wal::PosixDisk disk;
  wal::Options options;
  options.metadata = encode(LogLabel{.identity = identity});
  Result<wal::Recovered> created = wal::Log::open(disk, directory.log(), options);
  if (!created) return created.error();
  wal::Log& log = *created->log;
  const auto restarted = log.restart_after(head.place().index(), head.place().term());
  if (!restarted) return restarted;
  return log.close();
}

// Members that were restored from different bytes, or with a different bump, must not form one
// cluster, since their states differ. And clients must not mistake the new cluster for the saved
// one. So all of this becomes part of the cluster's id.
std::string token_of(const std::string& token, const replica::SnapshotReader& reader,
                     std::int64_t revision_bump) {
  return token + " restored " + hex(reader.checksum()) + " " + std::to_string(revision_bump);
}

Result<SnapshotSummary> restore_into(const DataDirectory& directory, const std::string& file,
                                     NodeOptions options, std::int64_t revision_bump) {
  if (Result<void> marked = directory.begin_restore(); !marked) return marked.error();
  auto store = lmdb::Store::open(directory.store());
  if (!store) return store.error();
  replica::SnapshotReader reader(store->get());
  if (Result<void> read = read_all(file, reader); !read) return read.error();
  options.cluster_token = token_of(options.cluster_token, reader, revision_bump);
  const replica::Membership members(initial_members(options));
  if (Result<void> begun = reader.begin_anew({members.encode(), revision_bump}); !begun) {
    return Error{begun.error().code, file + ": " + begun.error().message};
  }
  const Result<SnapshotSummary> summary = finish(file, reader);
  if (!summary) return summary;
  const Result<Identity> identity = new_identity(options);
  if (!identity) return identity.error();
  if (Result<void> made = make_log(directory, *identity, *reader.head()); !made) {
    return made.error();
  }
  if (auto written = directory.write_member(encode(*identity)); !written) return written.error();
  if (Result<void> ended = directory.end_restore(); !ended) return ended.error();
  return summary;
}

// Leaves out `lost+found`, which the root of a new file system has.
std::vector<fs::path> entries_of(const std::string& directory, std::error_code& error) {
  std::vector<fs::path> entries(fs::directory_iterator(directory, error), {});
  std::erase_if(entries, [](const fs::path& entry) { return entry.filename() == "lost+found"; });
  return entries;
}

// Keeps the directory itself if it existed before: it may be a link or a mount point.
void remove_what_was_made(const std::string& directory, bool was_there) {
  std::error_code error;
  if (!was_there) {
    fs::remove_all(directory, error);
    return;
  }
  for (const fs::path& entry : entries_of(directory, error)) fs::remove_all(entry, error);
}

}  // namespace

Result<SnapshotSummary> inspect_snapshot(const std::string& file) {
  replica::SnapshotReader reader(nullptr);
  if (Result<void> read = read_all(file, reader); !read) return read.error();
  return finish(file, reader);
}

Result<SnapshotSummary> restore_snapshot(const std::string& file, const NodeOptions& options,
                                         std::int64_t revision_bump) {
  if (Result<void> readable = check_member_texts(options); !readable) return readable.error();
  const DataDirectory directory(options.data_dir);
  std::error_code error;
  const bool was_there = fs::exists(options.data_dir, error);
  if (Result<void> made = directory.make(); !made) return made.error();
  if (!entries_of(options.data_dir, error).empty() || error) {
    return Error{Errc::refused,
                 options.data_dir + " is not empty; choose a directory that does not exist"};
  }
  const Result<SnapshotSummary> restored = restore_into(directory, file, options, revision_bump);
  if (!restored) remove_what_was_made(options.data_dir, was_there);
  return restored;
}

}  // namespace conclave::server
