#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/random.h"

namespace conclave::test {

// Models a disk with the page cache above it. It keeps two versions of each file: the one that
// programs read, and what a power cut would leave; the same for file names. A directory exists as
// soon as a name uses it.
//
// The model can be copied, to try several power cuts at the same moment.
//
// In a power cut, each sector independently keeps the first few of the writes that touched it since
// the file's last sync, possibly none or all. Of the changes to names since the directory's last
// sync, a prefix survives, as with a journal.
class DiskModel {
 public:
  using FileId = std::uint64_t;

  FileId create(const std::string& path);  // the name must be free
  std::optional<FileId> find(const std::string& path) const;
  std::vector<std::string> list(const std::string& directory) const;  // sorted names
  void rename(const std::string& from, const std::string& to);
  void remove(const std::string& path);
  void sync_directory(const std::string& directory);

  const std::string& contents(FileId file) const { return files_.at(file).current; }
  void write(FileId file, std::uint64_t offset, std::string_view bytes);
  // A write through a descriptor opened with O_DSYNC: it is durable itself, while earlier writes
  // stay unsynced.
  void write_through(FileId file, std::uint64_t offset, std::string_view bytes);
  // A change of a file's size alone is durable at once in this model.
  void truncate(FileId file, std::uint64_t size);
  void sync_file(FileId file);
  // A failed sync: reads still see the unsynced writes, but the cache marks their pages clean, so
  // that no later sync writes them (ATC 2020, see wal::File).
  void fail_sync(FileId file);
  // Bit rot: flips a stored bit, synced or not.
  void flip_bit(const std::string& path, std::uint64_t bit);

  bool has_unsynced() const;
  void power_cut_dropping_all_unsynced();
  void power_cut(Random& random, std::uint64_t sector_bytes);

  const std::map<std::string, FileId>& names() const { return names_; }

 private:
  struct Change {
    std::uint64_t offset;
    std::string bytes;
    bool is_durable = false;
  };
  struct Content {
    std::string current;
    std::string durable;
    std::vector<Change> unsynced;
  };
  struct NameChange {
    std::string from;  // empty if the name was created
    std::string to;    // empty if the name was removed
    FileId file;
  };

  void apply(const NameChange& change, std::map<std::string, FileId>& names) const;
  void restart();

  std::map<FileId, Content> files_;
  std::map<std::string, FileId> names_;
  std::map<std::string, FileId> durable_names_;
  std::vector<NameChange> unsynced_names_;
  FileId next_file_ = 1;
};

}  // namespace conclave::test
