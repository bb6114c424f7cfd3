#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include <dirent.h>

#include "conclave/mirror/file_names.h"
#include "conclave/mirror/target.h"

namespace conclave::mirror {

// Copies each key to a file, with a directory for each "/" in the key: app/limits becomes the file
// limits in the directory app (file_names.h). Files are replaced atomically.
//
// If there are both "a" and "a/b", the value of "a" is in a/%value. A key that is too long for the
// file system is in %long/, under the digest of its name. The file %state has the MirrorState, and
// %names the files that the mirror has written, with the digests of their values.
class DirectoryTarget final : public MirrorTarget {
 public:
  // `replaces`: also replace the copy of another origin. `process` must outlive the target.
  DirectoryTarget(Process& process, std::filesystem::path root, bool replaces = false)
      : process_(process), root_(std::move(root)), replaces_(replaces) {}

  // Also refuses a directory to which another mirror is writing. Files that others have added to a
  // copy, such as an editor's, stay.
  Result<MirrorState> open(const MirrorOrigin& origin) override;
  Result<CopiedKeys> list(const Progress& progress) override;
  Result<Written> write(std::span<const Change> changes, const MirrorState& state) override;
  Result<void> check(bool counts) override;

  std::size_t changes_max() const override { return 1000; }
  void settle(const std::string& name, const CopiedKey& copied) override;

 private:
  // These may throw filesystem_error.
  Result<MirrorState> take_over(const MirrorOrigin& origin);
  Result<void> clear_up(bool knows_own);
  Result<Written> change_files(std::span<const Change> changes, const MirrorState& state);
  Result<std::optional<CopiedKey>> probe_at(const std::string& name) const;
  bool is_way_clear(const std::string& name) const;
  Result<void> write_file(const std::string& name, const std::string& value);
  void erase_file(const std::string& name);
  std::int64_t count_files() const;

  // The key's file or, if there are keys below it, their folder.
  std::filesystem::path place_of(const std::string& name) const;
  std::filesystem::path file_of(const std::string& name) const;
  void record(const std::string& name, std::optional<Digest> value);
  Result<void> store_records(bool anew);
  Result<void> store(const char* file, const std::string& text) const;

  Process& process_;
  const std::filesystem::path root_;
  const bool replaces_;
  // Holds the lock on the directory, until this object is destroyed.
  std::unique_ptr<DIR, int (*)(DIR*)> lock_{nullptr, ::closedir};
  bool was_open_ = false;
  long name_bytes_max_ = 0;  // of one part of a path
  std::string stored_{};     // the text of %state
  FileRecords records_{};
  std::string unstored_{};    // lines for %names
  std::size_t appended_ = 0;  // changes in %names since it was written anew
  std::int64_t files_ = 0;    // that the directory should have
};

}  // namespace conclave::mirror
