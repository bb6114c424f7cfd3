#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include <dirent.h>

#include "conclave/mirror/target.h"

namespace conclave::cli {

// Copies each key to a file, with a directory for each "/" in the key: app/limits becomes the file
// limits in the directory app. Files are replaced atomically.
//
// Some keys cannot be names of files: "%" and control characters are written as %25 and so on, an
// empty part of a key as %empty, and the parts "." and ".." as %2e and %2e%2e. If there are both
// "a" and "a/b", the value of "a" is in a/%value. The file %state contains the revision that the
// copy has, and %names the keys whose files the mirror has written: it deletes no others.
class DirectoryTarget final : public MirrorTarget {
 public:
  // `replaces`: also replace the copy of another origin.
  explicit DirectoryTarget(std::filesystem::path root, MirrorOrigin origin = {},
                           bool replaces = false)
      : root_(std::move(root)), origin_(std::move(origin)), replaces_(replaces) {}

  // Further errors: io; refused also if there are files that no mirror has made, or if another
  // mirror is writing there.
  Result<std::optional<MirrorPoint>> begin(const std::stop_token& stop) override;
  Result<void> take(const MirrorStep& step, const std::stop_token& stop) override;

 private:
  bool is_folder(const std::string& name) const;
  std::filesystem::path folder_of(std::string_view name) const;
  std::filesystem::path file_of(const std::string& name) const;
  Result<void> write(const std::string& name, const std::string& value);
  void make_room(const std::string& name);
  void erase(const std::string& name);
  // Whether the file system allows such a long name.
  bool has_room_for(const std::string& name) const;
  // Records the revision that the directory has; 0 while it is incomplete.
  Result<void> write_state(std::uint64_t cluster_id, std::int64_t revision) const;
  // Returns false if an earlier mirror has ended in the middle of a change.
  // Errors: refused: a file is not among the recorded names.
  Result<bool> read_names();
  Result<void> claim_names(const MirrorStep& step);
  Result<void> write_owned() const;

  const std::filesystem::path root_;
  // Holds the lock on the directory, until this object is destroyed.
  std::unique_ptr<DIR, int (*)(DIR*)> lock_{nullptr, ::closedir};
  const MirrorOrigin origin_;
  const bool replaces_;
  std::set<std::string> names_;  // keys that have a file
  std::set<std::string> owned_;  // as in %names; includes names_
};

}  // namespace conclave::cli
