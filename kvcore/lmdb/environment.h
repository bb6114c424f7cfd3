#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/bytes.h"
#include "conclave/base/crc32c.h"
#include "conclave/base/os/condition_variable.h"
#include "conclave/lmdb/handles.h"
#include "conclave/mvcc/storage.h"

// This header is internal to lmdb/. It defines the open LMDB file and the format of stored values.
namespace conclave::lmdb {

inline constexpr MDB_dbi kFreeList = 0;
inline constexpr std::size_t kKeyBytesMax = 511;
inline constexpr std::size_t kCrcBytes = sizeof(std::uint32_t);

inline std::uint32_t value_crc(std::string_view key, std::string_view value) {
  return crc32c(value, crc32c(key));
}

// Returns the stored value without its trailing CRC, or nullopt if the CRC is wrong.
inline std::optional<std::string_view> checked_value(std::string_view key,
                                                     std::string_view stored) {
  if (stored.size() < kCrcBytes) return std::nullopt;
  const std::string_view value = stored.substr(0, stored.size() - kCrcBytes);
  const auto crc = ByteReader(stored.substr(value.size())).le<std::uint32_t>();
  if (crc != value_crc(key, value)) return std::nullopt;
  return value;
}

// An open LMDB file. Readers share ownership, so the file stays open until the last read ends.
struct Environment {
  Environment(std::shared_ptr<UniqueFd> directory_lock, std::string directory_name)
      : lock(std::move(directory_lock)), directory(std::move(directory_name)) {}
  ~Environment() {
    for (MDB_txn* idle : idle_reads) mdb_txn_abort(idle);
  }

  Result<void> open(std::uint64_t map_bytes);
  Result<void> open_copy(const std::string& file, std::uint64_t map_bytes);
  Result<void> copy_to(const std::string& file);
  Result<void> read_all();
  Result<void> put(MDB_txn* transaction, MDB_cursor* records, const mvcc::Write& write);
  Result<void> apply(MDB_txn* transaction, const mvcc::Batch& batch);
  Result<void> commit(const mvcc::Batch& batch);
  Result<void> enlarge_map();
  Result<MDB_txn*> begin_read();
  void end_read(MDB_txn* transaction);
  std::unique_lock<std::mutex> enter();  // counts a new read, and returns with reads_mutex locked
  void leave();
  MDB_dbi table(mvcc::Table which) const { return tables[static_cast<std::size_t>(which)]; }

  std::shared_ptr<UniqueFd> lock;  // declared first, so that it is released last
  const std::string directory;
  std::string path;
  EnvironmentHandle handle;
  std::array<MDB_dbi, std::size(kTableNames)> tables{};

  std::mutex reads_mutex;
  // Protected by reads_mutex. Idle read transactions are kept, because renewing one is cheaper than
  // creating one.
  std::vector<MDB_txn*> idle_reads;
  std::size_t active_reads = 0;
  bool enlarging = false;  // true while the memory map is being resized; new reads must wait
  ConditionVariable reads_changed;
};

// A read transaction that ends with the scope of this object.
class Read {
 public:
  Read(Environment& environment, MDB_txn* transaction)
      : environment_(environment), transaction_(transaction) {}
  Read(const Read&) = delete;
  Read& operator=(const Read&) = delete;
  ~Read() { environment_.end_read(transaction_); }
  MDB_txn* get() const { return transaction_; }

 private:
  Environment& environment_;
  MDB_txn* transaction_;
};

}  // namespace conclave::lmdb
