#include "conclave/lmdb/store.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>
#include <iterator>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include <lmdb.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "conclave/base/bytes.h"
#include "conclave/base/text/format.h"
#include "conclave/lmdb/environment.h"
#include "conclave/lmdb/handles.h"

namespace conclave::lmdb {
namespace {

using mvcc::Table;

// The outcome of a search for `key` that LMDB ended with `rc`.
Result<std::optional<std::string_view>> found_value(const std::string& path, std::string_view key,
                                                    int rc, const MDB_val& found) {
  if (rc == MDB_NOTFOUND) return std::optional<std::string_view>();
  if (rc != 0) return error_of("cannot read " + path, rc);
  const std::optional<std::string_view> value = checked_value(key, bytes_of(found));
  if (!value) return Error{Errc::corrupt, path + " holds a damaged value"};
  return value;
}

// A cursor finds a key on its present page without a search from the root.
class CursorLookup final : public mvcc::Storage::Lookup {
 public:
  CursorLookup(std::shared_ptr<Environment> environment, MDB_txn* transaction)
      : environment_(std::move(environment)), read_(*environment_, transaction) {}

  Result<void> open(Table table) {
    MDB_cursor* raw = nullptr;
    const int rc = mdb_cursor_open(read_.get(), environment_->table(table), &raw);
    if (rc != 0) return error_of("cannot read " + environment_->path, rc);
    cursor_.reset(raw);
    return {};
  }

  Result<std::optional<std::string_view>> get(std::string_view key) override {
    if (key.empty() || key.size() > kKeyBytesMax) return std::optional<std::string_view>();
    MDB_val wanted = view_of(key);
    MDB_val found{};
    const int rc = mdb_cursor_get(cursor_.get(), &wanted, &found, MDB_SET);
    return found_value(environment_->path, key, rc, found);
  }

 private:
  const std::shared_ptr<Environment> environment_;
  const Read read_;
  Cursor cursor_;
};

}  // namespace

Result<std::unique_ptr<Store>> Store::open(const std::string& directory, const Options& options) {
  if (Result<void> made = make_directory(directory); !made) return made.error();
  Result<UniqueFd> lock = open_directory(directory);
  if (!lock) return lock.error();
  if (::flock(lock->get(), LOCK_EX | LOCK_NB) != 0) {
    return Error{Errc::unavailable, directory + " is in use by another process"};
  }
  auto environment =
      std::make_shared<Environment>(std::make_shared<UniqueFd>(*std::move(lock)), directory);
  const Result<void> opened = environment->open(options.map_size_bytes);
  if (!opened) return opened.error();
  return std::unique_ptr<Store>(new Store(std::move(environment)));
}

Store::Store(std::shared_ptr<Environment> environment)
    : environment_(std::move(environment)), directory_(environment_->directory) {}
Store::~Store() = default;

std::shared_ptr<Environment> Store::environment() const {
  const std::lock_guard guard(mutex_);
  return environment_;
}

Error Store::fail(Error error) {
  if (!failure_) failure_ = std::move(error);
  return *failure_;
}

Result<void> Store::commit(const mvcc::Batch& batch) {
  if (failure_) return *failure_;
  const std::shared_ptr<Environment> environment = this->environment();
  Result<void> committed = environment->commit(batch);
  while (!committed && committed.error().code == Errc::resource_exhausted) {
    if (Result<void> enlarged = environment->enlarge_map(); !enlarged) {
      return fail(enlarged.error());
    }
    committed = environment->commit(batch);
  }
  if (!committed) return fail(committed.error());
  return {};
}

Result<void> Store::sync() {
  if (failure_) return *failure_;
  const std::shared_ptr<Environment> environment = this->environment();
  if (const int rc = mdb_env_sync(environment->handle.get(), 1); rc != 0) {
    return fail(error_of("cannot sync " + environment->path, rc));
  }
  return {};
}

Result<std::optional<std::string>> Store::get(Table table, std::string_view key) const {
  if (key.empty() || key.size() > kKeyBytesMax) return std::optional<std::string>();
  const std::shared_ptr<Environment> environment = this->environment();
  Result<MDB_txn*> transaction = environment->begin_read();
  if (!transaction) return transaction.error();
  const Read read(*environment, *transaction);
  MDB_val wanted = view_of(key);
  MDB_val found{};
  const int rc = mdb_get(read.get(), environment->table(table), &wanted, &found);
  const auto value = found_value(environment->path, key, rc, found);
  if (!value) return value.error();
  return std::optional<std::string>(*value);
}

Result<std::unique_ptr<Store::Lookup>> Store::begin_lookup(mvcc::Table table) const {
  std::shared_ptr<Environment> environment = this->environment();
  const Result<MDB_txn*> transaction = environment->begin_read();
  if (!transaction) return transaction.error();
  auto lookup = std::make_unique<CursorLookup>(std::move(environment), *transaction);
  if (const Result<void> opened = lookup->open(table); !opened) return opened.error();
  return std::unique_ptr<Lookup>(std::move(lookup));
}

// LMDB's pages have no checksums. If the number of a child page is damaged, it leads to records
// that are out of order, or it skips some, so that there are fewer than LMDB has counted. Check
// both.
Result<void> Store::scan(Table table, std::string_view begin_key, std::string_view end_key,
                         const Visitor& visit) const {
  const std::shared_ptr<Environment> environment = this->environment();
  Result<MDB_txn*> transaction = environment->begin_read();
  if (!transaction) return transaction.error();
  const Read read(*environment, *transaction);
  MDB_cursor* raw = nullptr;
  int rc = mdb_cursor_open(read.get(), environment->table(table), &raw);
  if (rc != 0) return error_of("cannot read " + environment->path, rc);
  const Cursor cursor(raw);
  MDB_val key = view_of(begin_key);
  MDB_val found{};
  std::string_view previous;
  std::size_t count = 0;
  rc = mdb_cursor_get(raw, &key, &found, begin_key.empty() ? MDB_FIRST : MDB_SET_RANGE);
  while (rc == 0) {
    const std::string_view at = bytes_of(key);
    if (count++ != 0 && at <= previous) {
      return Error{Errc::corrupt, environment->path + " holds records out of their order"};
    }
    previous = at;
    if (!end_key.empty() && at >= end_key) return {};
    const std::optional<std::string_view> value = checked_value(at, bytes_of(found));
    if (!value) return Error{Errc::corrupt, environment->path + " holds a damaged value"};
    if (!visit(at, *value)) return {};
    rc = mdb_cursor_get(raw, &key, &found, MDB_NEXT);
  }
  if (rc != MDB_NOTFOUND) return error_of("cannot read " + environment->path, rc);
  if (!begin_key.empty() || !end_key.empty()) return {};
  MDB_stat whole{};
  mdb_stat(read.get(), environment->table(table), &whole);
  if (count != whole.ms_entries) {
    return Error{Errc::corrupt, formatted("{} has lost records: there are {} of {}",
                                          environment->path, count, whole.ms_entries)};
  }
  return {};
}

std::uint64_t Store::size_bytes() const {
  // Use the descriptor, because the file may have been renamed.
  mdb_filehandle_t descriptor = -1;
  struct stat file {};
  const std::shared_ptr<Environment> environment = this->environment();
  if (mdb_env_get_fd(environment->handle.get(), &descriptor) != 0) return 0;
  if (::fstat(descriptor, &file) != 0) return 0;
  return static_cast<std::uint64_t>(file.st_size);
}

// Counts all pages up to the last one, less those in LMDB's list of free pages, whose values begin
// with their count. Pages that only a running read still needs count as free.
std::uint64_t Store::size_in_use_bytes() const {
  const std::shared_ptr<Environment> environment = this->environment();
  Result<MDB_txn*> transaction = environment->begin_read();
  if (!transaction) return 0;
  const Read read(*environment, *transaction);
  MDB_envinfo info{};
  MDB_stat status{};
  mdb_env_info(environment->handle.get(), &info);
  mdb_env_stat(environment->handle.get(), &status);
  std::uint64_t pages = info.me_last_pgno + 1;
  MDB_cursor* raw = nullptr;
  if (mdb_cursor_open(read.get(), kFreeList, &raw) != 0) return 0;
  const Cursor cursor(raw);
  MDB_val key{};
  MDB_val value{};
  while (mdb_cursor_get(raw, &key, &value, MDB_NEXT) == 0) {
    const auto free_pages = ByteReader(bytes_of(value)).le<std::size_t>().value_or(0);
    pages -= std::min<std::uint64_t>(pages, free_pages);
  }
  return pages * status.ms_psize;
}

Result<void> Store::defragment() {
  if (failure_) return *failure_;
  const std::shared_ptr<Environment> old = environment();
  MDB_envinfo info{};
  mdb_env_info(old->handle.get(), &info);
  const std::string file = directory_ + std::string(kNewFile);
  // A copy that fills the disk would make the log's next write fail, which stops the member.
  std::error_code unknown;
  const std::uint64_t needed = size_in_use_bytes() / 16 * 17;
  if (std::filesystem::space(directory_, unknown).available < needed) {
    return Error{Errc::io, "the disk has no room for " + file};
  }
  auto copy = std::make_shared<Environment>(old->lock, directory_);
  Result<void> made = old->copy_to(file);
  if (made) made = copy->open_copy(file, info.me_mapsize);
  if (!made) {
    remove_file(file);
    return made;
  }
  if (::rename(file.c_str(), (directory_ + std::string(kDataFile)).c_str()) != 0) {
    return fail(system_error("cannot rename", file));
  }
  // The next commit goes only to the copy, so make the new name durable first.
  if (Result<void> synced = sync_directory(directory_); !synced) return fail(synced.error());
  const std::lock_guard guard(mutex_);
  environment_ = std::move(copy);
  return {};
}

}  // namespace conclave::lmdb
