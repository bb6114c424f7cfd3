#include "conclave/lmdb/environment.h"

#include <algorithm>
#include <cerrno>
#include <cstring>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "conclave/base/text/format.h"
#include "conclave/lmdb/page_check.h"

namespace conclave::lmdb {

// LMDB maps the file, so a read beyond its end would kill the process. A file may lack its last
// pages because they are unused, or because it was truncated. So this function extends a short
// file. LMDB then reads zeros, which are neither a valid tree nor a valid value.
Result<void> Environment::open(std::uint64_t map_bytes) {
  path = directory + std::string(kDataFile);
  if (::access(path.c_str(), F_OK) != 0) {
    if (errno != ENOENT) return system_error("cannot open", path);
    if (Result<void> made = create_store(directory, map_bytes); !made) return made;
  }
  // Remove the unfinished copy of an interrupted defragment().
  remove_file(directory + std::string(kNewFile));
  struct stat file {};
  if (::stat(path.c_str(), &file) != 0) return system_error("cannot stat", path);
  // LMDB would treat an empty file as a new database.
  if (file.st_size == 0) return Error{Errc::corrupt, path + " is empty"};
  map_bytes = std::max(map_bytes, 2 * static_cast<std::uint64_t>(file.st_size));
  if (Result<void> checked = check_pages(path); !checked) return checked;
  Result<EnvironmentHandle> opened = open_environment(path, map_bytes);
  if (!opened) return opened.error();
  handle = *std::move(opened);
  // This file shows that a store was opened here, even after the data file has been lost.
  const UniqueFd marker(::open((path + "-lock").c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  MDB_envinfo info{};
  MDB_stat status{};
  mdb_env_info(handle.get(), &info);
  mdb_env_stat(handle.get(), &status);
  const std::uint64_t needed = (info.me_last_pgno + 1) * std::uint64_t{status.ms_psize};
  const bool is_short = static_cast<std::uint64_t>(file.st_size) < needed;
  if (is_short && ::truncate(path.c_str(), static_cast<off_t>(needed)) != 0) {
    return system_error("cannot lengthen", path);
  }
  int stale = 0;
  if (const int rc = mdb_reader_check(handle.get(), &stale); rc != 0) {
    return error_of("cannot check the readers of " + path, rc);
  }
  Result<void> read = open_tables(handle.get(), path, tables.data());
  if (read && is_short) read = read_all();
  if (read || !is_short) return read;
  if (::truncate(path.c_str(), file.st_size) != 0) return system_error("cannot cut", path);
  return Error{Errc::corrupt,
               formatted("{} is cut short: it has {} bytes of {}", path, file.st_size, needed)};
}

Result<void> Environment::copy_to(const std::string& file) {
  const UniqueFd descriptor(::open(file.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
  if (descriptor.get() < 0) return system_error("cannot create", file);
  enter();
  const int rc = mdb_env_copyfd2(handle.get(), descriptor.get(), MDB_CP_COMPACT);
  leave();
  if (rc != 0) return error_of("cannot write " + file, rc);
  if (::fsync(descriptor.get()) != 0) return system_error("cannot sync", file);
  return {};
}

// Opens a copy that will be renamed while it is open. LMDB finds its lock file by the name, but
// needs neither name once both files are open.
Result<void> Environment::open_copy(const std::string& file, std::uint64_t map_bytes) {
  Result<EnvironmentHandle> opened = open_environment(file, map_bytes);
  remove_lock_file(file);
  if (!opened) return opened.error();
  handle = *std::move(opened);
  path = directory + std::string(kDataFile);
  return open_tables(handle.get(), file, tables.data());
}

Result<void> Environment::read_all() {
  Result<MDB_txn*> transaction = begin_read();
  if (!transaction) return transaction.error();
  const Read read(*this, *transaction);
  for (std::size_t i = 0; i <= tables.size(); ++i) {
    const bool is_free_list = i == tables.size();
    MDB_cursor* raw = nullptr;
    int rc = mdb_cursor_open(read.get(), is_free_list ? kFreeList : tables[i], &raw);
    const Cursor cursor(raw);
    MDB_val key{};
    MDB_val value{};
    while (rc == 0 && (rc = mdb_cursor_get(raw, &key, &value, MDB_NEXT)) == 0) {
      if (!is_free_list && !checked_value(bytes_of(key), bytes_of(value))) rc = MDB_CORRUPTED;
    }
    if (rc != MDB_NOTFOUND) return error_of("cannot read " + path, rc);
  }
  return {};
}

Result<void> Environment::put(MDB_txn* transaction, MDB_cursor* records, const mvcc::Write& write) {
  // LMDB would truncate a longer key, or fail an assertion.
  if (write.key.empty() || write.key.size() > kKeyBytesMax) {
    return error_of(formatted("a key of {} bytes", write.key.size()), MDB_BAD_VALSIZE);
  }
  MDB_val key = view_of(write.key);
  if (!write.value) {
    const int rc = mdb_del(transaction, table(write.table), &key, nullptr);
    if (rc != 0 && rc != MDB_NOTFOUND) return error_of("cannot erase in " + path, rc);
    return {};
  }
  MDB_val value{write.value->size() + kCrcBytes, nullptr};
  int rc = MDB_KEYEXIST;
  // Records come in the order of their keys, so append them: that fills pages completely and needs
  // no search.
  if (write.table == mvcc::Table::records) {
    rc = mdb_cursor_put(records, &key, &value, MDB_APPEND | MDB_RESERVE);
  }
  if (rc == MDB_KEYEXIST) {
    key = view_of(write.key);
    value = {write.value->size() + kCrcBytes, nullptr};
    rc = mdb_put(transaction, table(write.table), &key, &value, MDB_RESERVE);
  }
  if (rc != 0) return error_of("cannot write to " + path, rc);
  const std::uint32_t crc = value_crc(write.key, *write.value);
  auto* place = static_cast<char*>(value.mv_data);
  std::memcpy(std::copy(write.value->begin(), write.value->end(), place), &crc, kCrcBytes);
  return {};
}

Result<void> Environment::apply(MDB_txn* transaction, const mvcc::Batch& batch) {
  MDB_cursor* raw = nullptr;
  if (const int rc = mdb_cursor_open(transaction, table(mvcc::Table::records), &raw); rc != 0) {
    return error_of("cannot write to " + path, rc);
  }
  const Cursor records(raw);
  for (const mvcc::Write& write : batch.writes) {
    if (Result<void> written = put(transaction, raw, write); !written) return written;
  }
  return {};
}

// Errc::resource_exhausted means that the map is full and nothing was changed.
Result<void> Environment::commit(const mvcc::Batch& batch) {
  Result<Transaction> transaction = begin(handle.get(), 0, path);
  if (!transaction) return transaction.error();
  if (Result<void> applied = apply(transaction->get(), batch); !applied) return applied;
  if (const int rc = mdb_txn_commit(transaction->release()); rc != 0) {
    // When the disk is full, LMDB's write is cut short, which LMDB reports as EIO.
    const bool full = rc == ENOSPC || (rc == EIO && disk_is_full(path));
    return error_of("cannot commit to " + path, full ? ENOSPC : rc);
  }
  return {};
}

// Resizing moves LMDB's memory map, so this waits until no read is in flight.
Result<void> Environment::enlarge_map() {
  std::unique_lock guard(reads_mutex);
  enlarging = true;
  reads_changed.wait(guard, [this] { return active_reads == 0; });
  MDB_envinfo info{};
  mdb_env_info(handle.get(), &info);
  const std::uint64_t wanted = 2 * std::uint64_t{info.me_mapsize};
  const bool has_room = is_mappable(wanted);
  const int rc = has_room ? mdb_env_set_mapsize(handle.get(), wanted) : ENOMEM;
  enlarging = false;
  reads_changed.notify_all();
  if (rc == 0) return {};
  return error_of(formatted("cannot map {} bytes for {}", wanted, path), rc);
}

std::unique_lock<std::mutex> Environment::enter() {
  std::unique_lock guard(reads_mutex);
  reads_changed.wait(guard, [this] { return !enlarging; });
  ++active_reads;
  return guard;
}

void Environment::leave() {
  const std::lock_guard guard(reads_mutex);
  --active_reads;
  if (enlarging) reads_changed.notify_all();
}

Result<MDB_txn*> Environment::begin_read() {
  MDB_txn* transaction = nullptr;
  {
    const std::unique_lock guard = enter();
    if (!idle_reads.empty()) {
      transaction = idle_reads.back();
      idle_reads.pop_back();
    }
  }
  if (transaction != nullptr) {
    const int rc = mdb_txn_renew(transaction);
    if (rc == 0) return transaction;
    mdb_txn_abort(transaction);
    leave();
    return error_of("cannot read " + path, rc);
  }
  Result<Transaction> made = begin(handle.get(), MDB_RDONLY, path);
  if (made) return made->release();
  leave();
  return made.error();
}

void Environment::end_read(MDB_txn* transaction) {
  mdb_txn_reset(transaction);
  const std::lock_guard guard(reads_mutex);
  idle_reads.push_back(transaction);
  --active_reads;
  if (enlarging) reads_changed.notify_all();
}

}  // namespace conclave::lmdb
