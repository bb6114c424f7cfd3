#pragma once

#include <filesystem>
#include <string>
#include <variant>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/setup/bundle.h"
#include "conclave/setup/settings_file.h"

// These structs describe the changes that `conclave setup` makes. carry_out() applies them.
namespace conclave::setup {

inline constexpr unsigned kPublic = 0644;
inline constexpr unsigned kForGroup = 0640;
inline constexpr unsigned kPrivate = 0600;

// Replaces a file atomically, unless the file already has this text. An existing file keeps its
// owner and mode, unless it is a world-readable private key.
struct WriteFile {
  std::filesystem::path path;
  std::string text;
  unsigned mode = kPublic;
  std::string group{};  // the file's Unix group, or empty for this process's group
  // If true and `path` is a symbolic link, the link is replaced and its target stays untouched. Set
  // this when removing a private key from a file, because the target may be the key's only copy.
  bool replaces_link = false;
};
// Returns a change that writes a file in a member's data directory. It replaces a symbolic link
// instead of following it, because the directory's owner may have put the link there.
inline WriteFile data_file(const std::filesystem::path& path, const std::string& text) {
  return {.path = path, .text = text, .replaces_link = true};
}
// Moves a file, creating the parent of `to` if needed. Fails if `to` is a non-empty directory.
struct MoveFile {
  std::filesystem::path from;
  std::filesystem::path to;
};
// Removes a file, or a directory recursively. A missing path is not an error.
struct RemovePath {
  std::filesystem::path path;
};
struct RunProgram {
  std::vector<std::string> words;
  bool is_quiet = false;  // if true, the run is neither printed nor counted as a change
};
using Change = std::variant<WriteFile, MoveFile, RemovePath, RunProgram>;

inline Error refusal(const std::string& why) {
  return {Errc::refused, why};
}

void tell(bool is_dry_run, const std::string& step);
bool changes_anything(const std::vector<Change>& changes);
// Prints and applies the changes, syncing each before the next. After an `io` error, the earlier
// changes remain. If run as root, it changes paths under the directory `data` with the permissions
// of that directory's owner; see server::AsDataOwner.
Result<void> carry_out(const std::vector<Change>& changes, bool is_dry_run,
                       const std::filesystem::path& data = {});
// Reads a file, dropping a byte order mark and CRs. Returns "" if it does not exist. Errors: io.
Result<std::string> text_of_file(const std::filesystem::path& path);

// Returns the settings of a client whose files are `ca.pem`, STEM.pem and STEM.key in `directory`.
Settings connection_settings(const Site& site, const std::filesystem::path& directory,
                             const std::string& stem);
// Adds changes that write the administrator's key and certificate, and `admin.env` for a shell.
void add_administrator(std::vector<Change>& changes, const Site& site, const KeyPair& pair,
                       const std::filesystem::path& directory);

}  // namespace conclave::setup
