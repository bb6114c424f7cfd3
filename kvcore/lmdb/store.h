#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "conclave/mvcc/storage.h"

namespace conclave::lmdb {

struct Environment;

struct Options {
  // The address space that is reserved at first, but at least twice the size of the file. It is
  // doubled whenever the file needs more. This is no limit on the store's size: its owner has to
  // check that before it proposes a write.
  std::uint64_t map_size_bytes = std::uint64_t{1} << 30;
};

// The storage port on LMDB: the directory holds `data.mdb`. It also holds `data.mdb-lock`, but
// LMDB's table of readers is kept in memory, so that reads go on while the file system is frozen.
//
// Caveats:
// - Only one object of one process may have a directory open. Do not use it across fork() or on a
//   network file system.
// - Keys have 1 to 511 bytes.
// - While a read runs, LMDB cannot reuse the pages of any later commit: keep scans short, and do
//   not call the store from inside a visitor. A commit that needs a larger map waits for all reads
//   to end, and new reads wait for that commit.
//
// Values carry a CRC-32C; a read that finds a wrong one returns Errc::corrupt. LMDB's own page
// headers have none, so damage to them may show as any error, or as a missing key in get(). A scan
// of a whole table notices missing records and wrong order.
//
// Threads and durability: see mvcc::Storage. Errors of commit() and sync() are final for the
// object: Errc::corrupt; Errc::invalid_argument for a key of a wrong length; Errc::io for all
// others, including a full disk and a lack of address space. Reads go on answering from the last
// good commit.
class Store final : public mvcc::Storage {
 public:
  // Opens the store in `directory`, or creates one (directories 0700, files 0600). A store whose
  // creation was interrupted by a power cut is created anew.
  //
  // Errc::unavailable: already open. Errc::corrupt: not a store, cut short or damaged.
  // Errc::refused: a store of another version. Errc::io: an error of the file system, in its words.
  static Result<std::unique_ptr<Store>> open(const std::string& directory,
                                             const Options& options = {});
  ~Store() override;  // no reads or commits may be running

  Result<void> commit(const mvcc::Batch& batch) override;
  Result<void> sync() override;
  Result<std::optional<std::string>> get(mvcc::Table table, std::string_view key) const override;
  Result<std::unique_ptr<Lookup>> begin_lookup(mvcc::Table table) const override;
  Result<void> scan(mvcc::Table table, std::string_view begin, std::string_view end,
                    const Visitor& visit) const override;
  std::uint64_t size_bytes() const override;
  std::uint64_t size_in_use_bytes() const override;

  // Replaces the file by a copy without free pages: writes the copy beside it, syncs and opens it,
  // and renames it over the file. Call it on the committing thread. Reads go on, those under way in
  // the old file. A crash at any point leaves either the old or the new file, both complete and
  // with the last commit.
  //
  // Errors: if the rename or the directory's sync fails, the error is final as in commit(). Any
  // earlier error only means that no copy could be made, and the store goes on as before.
  Result<void> defragment();
  // Tells the store that its directory has been renamed to `directory`. Call it on the committing
  // thread.
  void set_directory(std::string directory) { directory_ = std::move(directory); }
  // Whether a commit, sync or defragment() has failed for good.
  bool failed() const { return failure_.has_value(); }

 private:
  explicit Store(std::shared_ptr<Environment> environment);
  std::shared_ptr<Environment> environment() const;
  Error fail(Error error);

  mutable std::mutex mutex_;
  std::shared_ptr<Environment>
      environment_;               // protected by mutex_; shared with the reads under way
  std::optional<Error> failure_;  // used only by the committing thread
  std::string directory_;         // used only by the committing thread
};

}  // namespace conclave::lmdb
