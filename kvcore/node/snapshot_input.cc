#include "conclave/node/snapshot_input.h"

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <system_error>
#include <thread>
#include <utility>

#include <fcntl.h>
#include <poll.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "conclave/base/os/write_all.h"
#include "conclave/base/text/format.h"
#include "conclave/etcd_snapshot/bolt_reader.h"
#include "conclave/node/snapshot_seal.h"
#include "conclave/replica/storage/alarms.h"

namespace conclave::server {
namespace {

constexpr std::size_t kInputChunkBytes = 1 << 20;
constexpr std::size_t kBeginningBytes = 20;
// The interval at which a wait checks the stop token.
constexpr std::chrono::milliseconds kInputPollInterval{50};

Error input_failure(const std::string& what) {
  const int error = errno;
  return errno_error("cannot " + what, error);
}

Error input_cancelled() {
  return {Errc::cancelled, "interrupted"};
}

// Backups are often kept compressed. Returns the program that unpacks such a file, or null.
const char* unpacker_of(std::string_view beginning) {
  if (beginning.starts_with("\x1f\x8b")) return "gzip -dc";
  if (beginning.starts_with("\x28\xb5\x2f\xfd")) return "zstd -dc";
  if (beginning.starts_with("\3757zXZ")) return "xz -dc";
  if (beginning.starts_with("BZh")) return "bzip2 -dc";
  return beginning.starts_with("PK\3\4") ? "unzip -p" : nullptr;
}

}  // namespace

SnapshotInput::SnapshotInput(std::string path, UniqueFd file, ReadOptions options)
    : path_(std::move(path)),
      file_(std::move(file)),
      options_(std::move(options)),
      is_hash_checked_(options_.skips_hash_check) {}

Result<SnapshotInput> SnapshotInput::open(const std::string& path, Use use,
                                          const ReadOptions& options) {
  UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!file.valid()) return input_failure("read " + path);
  SnapshotInput input(path, std::move(file), options);
  if (Result<void> ready = input.prepare(use); !ready) return input.with_path(ready.error());
  return input;
}

Result<void> SnapshotInput::prepare(Use use) {
  if (Result<void> locked = wait_for_lock(); !locked) return locked;
  struct stat status {};
  if (::fstat(file_.get(), &status) != 0) return input_failure("read " + path_);
  if (S_ISDIR(status.st_mode)) {
    return Error{Errc::refused,
                 "this is a directory; name a snapshot, or member/snap/db of a stopped etcd"};
  }
  if (S_ISREG(status.st_mode)) size_ = static_cast<std::uint64_t>(status.st_size);
  Result<void> begun = size_ ? read(0, std::min<std::uint64_t>(size(), kBeginningBytes), beginning_)
                             : read_pipe(kBeginningBytes, beginning_);
  if (!begun) return begun;
  if (const char* unpacker = unpacker_of(beginning_)) {
    return Error{Errc::refused, std::string("this file is compressed; unpack it with ") + unpacker};
  }
  const bool is_of_etcd = etcd_snapshot::bolt::has_magic(beginning_);
  // A Conclave snapshot begins with the byte 1, the kind of its head frame.
  if (!is_of_etcd && !beginning_.empty() && beginning_.front() != '\1') {
    if (beginning_.size() < kBeginningBytes) {
      return Error{Errc::corrupt, "this is not a snapshot, or it is damaged: it ends at byte " +
                                      std::to_string(beginning_.size())};
    }
    return Error{Errc::corrupt, "this is not a snapshot, or it is damaged at byte 0 to 19"};
  }
  if (!size_ && (is_of_etcd || use == Use::feed_twice)) {
    if (Result<void> copied = copy_to_temporary_file(); !copied) return copied;
  }
  return is_of_etcd ? check_etcd_file(use == Use::describe) : Result<void>();
}

// A running etcd holds this lock, and overwrites pages of its file. Other errors of flock() are
// ignored, because etcd cannot run on a file system without locks.
Result<void> SnapshotInput::wait_for_lock() const {
  std::chrono::milliseconds waited{0};
  while (::flock(file_.get(), LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    if (options_.stop.stop_requested()) return input_cancelled();
    if (waited >= options_.lock_timeout) {
      return Error{Errc::refused,
                   "another process is writing this file; stop its etcd, or use snapshot save"};
    }
    std::this_thread::sleep_for(kInputPollInterval);
    waited += kInputPollInterval;
  }
  return {};
}

Result<void> SnapshotInput::read(std::uint64_t offset, std::size_t count, std::string& out) {
  const std::size_t before = out.size();
  out.resize(before + count);
  for (std::size_t done = 0; done < count;) {
    const ssize_t got = ::pread(file_.get(), out.data() + before + done, count - done,
                                static_cast<off_t>(offset + done));
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return input_failure(formatted("read {} at byte {}", path_, offset + done));
    if (got == 0) return Error{Errc::io, path_ + " has become shorter while it was read"};
    done += static_cast<std::size_t>(got);
  }
  return note_progress(count);
}

// Appends `count` bytes to `out`, or fewer at the end of the input.
Result<void> SnapshotInput::read_pipe(std::size_t count, std::string& out) {
  const std::size_t before = out.size();
  out.resize(before + count);
  std::size_t done = 0;
  while (done < count) {
    if (options_.stop.stop_requested()) return input_cancelled();
    pollfd readable{file_.get(), POLLIN, 0};
    if (::poll(&readable, 1, static_cast<int>(kInputPollInterval.count())) <= 0) continue;
    const ssize_t got = ::read(file_.get(), out.data() + before + done, count - done);
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return input_failure("read " + path_);
    if (got == 0) break;
    done += static_cast<std::size_t>(got);
  }
  out.resize(before + done);
  return note_progress(done);
}

Result<void> SnapshotInput::read_through(std::string_view step,
                                         const etcd_snapshot::ByteSink& sink) {
  begin_step(step);
  if (Result<void> taken = sink(beginning_); !taken) return taken;
  std::string chunk;
  for (std::uint64_t offset = beginning_.size();; offset += chunk.size()) {
    chunk.clear();
    Result<void> got =
        size_ ? read(offset, std::min<std::uint64_t>(size() - offset, kInputChunkBytes), chunk)
              : read_pipe(kInputChunkBytes, chunk);
    if (!got || chunk.empty()) return got;
    if (Result<void> taken = sink(chunk); !taken) return taken;
  }
}

// The copy is unlinked at once, so it disappears when the process ends.
Result<void> SnapshotInput::copy_to_temporary_file() {
  std::error_code error;
  const std::string folder = std::filesystem::temp_directory_path(error).string();
  if (error) return Error{Errc::io, "cannot keep a copy in $TMPDIR: " + error.message()};
  const std::string what = formatted("keep a copy of {} in {} ($TMPDIR)", path_, folder);
  std::string name = folder + "/conclave-snapshot-XXXXXX";
  UniqueFd copy(::mkostemp(name.data(), O_CLOEXEC));
  if (!copy.valid() || ::unlink(name.c_str()) != 0) return input_failure(what);
  std::uint64_t copied = 0;
  Result<void> all = read_through("receiving", [&](std::string_view bytes) -> Result<void> {
    copied += bytes.size();
    if (write_all(copy.get(), bytes) != 0) return input_failure(what);
    return {};
  });
  file_ = std::move(copy);
  size_ = copied;
  return all;
}

// Hashes first, because that sequential read fills the page cache. But damage in the pages is
// reported before a wrong hash, because that error has a byte offset.
Result<void> SnapshotInput::check_etcd_file(bool counts_keys) {
  bool is_whole = true;
  if (!is_hash_checked_ && etcd_snapshot::ends_with_sha256(size())) {
    SealCheck seal;
    Result<void> hashed = read_through("hashing", [&](std::string_view bytes) {
      seal.add(bytes);
      return Result<void>();
    });
    if (!hashed) return hashed;
    is_whole = seal.holds();
  }
  begin_step("checking");
  Result<etcd_snapshot::Contents> contents = etcd_snapshot::inspect(*this, counts_keys);
  if (!contents) return contents.error();
  if (!is_whole) return wrong_hash();
  etcd_ = std::move(*contents);
  return {};
}

Result<void> SnapshotInput::feed(replica::SnapshotReader& reader, std::string_view step) {
  SealCheck seal;
  const auto add = [&](std::string_view bytes) {
    if (!etcd_ && !is_hash_checked_) seal.add(bytes);
    return reader.add(bytes);
  };
  begin_step(step);
  Result<void> fed = etcd_ ? etcd_snapshot::convert(*this, *etcd_, add) : read_through(step, add);
  if (!fed) return with_path(fed.error());
  const bool was_checked = std::exchange(is_hash_checked_, true);
  if (!was_checked && reader.is_sealed() && !seal.holds()) {
    size_ = reader.byte_count();
    // With another length the seal is cut short, which finish() reports.
    if (etcd_snapshot::ends_with_sha256(size())) return with_path(wrong_hash());
  }
  return {};
}

Result<SnapshotSummary> SnapshotInput::finish(replica::SnapshotReader& reader,
                                              const replica::NewBeginning* beginning) const {
  Result<void> finished = beginning != nullptr ? reader.begin_anew(*beginning) : Result<void>();
  if (finished) finished = reader.finish();
  if (!finished) {
    Error error = finished.error();
    if (error.code == Errc::corrupt) {
      error.message += formatted(", at byte {}", reader.byte_count());
    }
    return with_path(std::move(error));
  }
  const replica::SnapshotHead& head = reader.head().value();
  SnapshotSummary summary =
      etcd_summary().value_or(SnapshotSummary{.index = head.place().index(),
                                              .records = reader.record_count(),
                                              .leases = reader.lease_count(),
                                              .bytes = reader.byte_count(),
                                              .checksum = reader.checksum(),
                                              .database_bytes = reader.byte_count()});
  summary.revision = head.revision();
  if (replica::Alarms alarms; alarms.restore(head.alarms())) {
    if (alarms.any(etcdserverpb::CORRUPT)) {
      summary.warnings.emplace_back(
          "the snapshot has the alarm CORRUPT, so the new cluster will refuse all writes; check "
          "the "
          "data, then run: conclave alarm disarm");
    } else if (beginning != nullptr && alarms.any(etcdserverpb::NOSPACE)) {
      summary.warnings.emplace_back(
          "the snapshot has the alarm NOSPACE, so the new cluster will refuse puts until you run: "
          "conclave alarm disarm");
    }
  }
  return summary;
}

std::optional<SnapshotSummary> SnapshotInput::etcd_summary() const {
  if (!etcd_) return std::nullopt;
  std::vector<std::string> warnings = etcd_->warnings;
  if (!etcd_snapshot::ends_with_sha256(size())) {
    warnings.push_back(path_ +
                       " does not end with a hash, so its keys and values could not be verified; "
                       "that is normal only for a copy of member/snap/db");
  }
  return SnapshotSummary{.revision = etcd_->state.head.revision(),
                         .index = etcd_->state.head.place().index(),
                         .records = etcd_->record_count,
                         .leases = etcd_->state.leases.size(),
                         .bytes = size(),
                         .checksum = etcd_->hash,
                         .keys = etcd_->key_count,
                         .database_bytes = etcd_->database_bytes,
                         .etcd_version = etcd_->version,
                         .warnings = std::move(warnings)};
}

void SnapshotInput::begin_step(std::string_view step) {
  step_ = step;
  step_bytes_ = 0;
}

Result<void> SnapshotInput::note_progress(std::size_t count) {
  if (options_.stop.stop_requested()) return input_cancelled();
  step_bytes_ += count;
  if (options_.on_progress && !step_.empty()) options_.on_progress(step_, step_bytes_, size());
  return {};
}

Error SnapshotInput::wrong_hash() const {
  return {Errc::corrupt, "the snapshot is damaged: its SHA-256 is wrong, at byte " +
                             std::to_string(size() - etcd_snapshot::kSha256Bytes) +
                             ", for the bytes before it"};
}

// Prefixes the message with the path, except for I/O errors, which already contain it.
Error SnapshotInput::with_path(Error error) const {
  if (error.code != Errc::io) error.message = path_ + ": " + error.message;
  return error;
}

}  // namespace conclave::server
