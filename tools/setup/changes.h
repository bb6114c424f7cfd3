#pragma once

#include <filesystem>
#include <string>
#include <variant>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/setup/bundle.h"
#include "conclave/setup/settings_file.h"

// What `conclave setup` does to a machine, as values.
namespace conclave::setup {

inline constexpr unsigned kPublic = 0644;
inline constexpr unsigned kForGroup = 0640;
inline constexpr unsigned kPrivate = 0600;

// Replaces the file in one step, unless it has this text already. A file that exists keeps the
// owner and the mode that the operator has given it, unless it is a key that everybody may read.
struct WriteFile {
  std::filesystem::path path;
  std::string text;
  unsigned mode = kPublic;
  std::string group{};  // empty: the writer's
  // If the path is a symbolic link, a file takes the link's place, and the link's target is kept.
  // Set this when the new text leaves out a key, of which the target may have the only copy.
  bool replaces_link = false;
};
// For a file in a member's data directory, whose owner may have put a link in its place.
inline WriteFile data_file(const std::filesystem::path& path, const std::string& text) {
  return {.path = path, .text = text, .replaces_link = true};
}
// Makes the directory for `to`. Fails if `to` itself is a directory that is not empty.
struct MoveFile {
  std::filesystem::path from;
  std::filesystem::path to;
};
// Removes a file, or a directory with all that is in it, if there is one.
struct RemovePath {
  std::filesystem::path path;
};
struct RunProgram {
  std::vector<std::string> words;
  bool is_quiet = false;  // it runs every time, and is neither told nor counted as a change
};
using Change = std::variant<WriteFile, MoveFile, RemovePath, RunProgram>;

// For a step that must not be made.
inline Error refusal(const std::string& why) {
  return {Errc::refused, why};
}

// Prints one line about a step, such as "write FILE".
void tell(bool is_dry_run, const std::string& step);
// Whether carry_out() would find anything to do.
bool changes_anything(const std::vector<Change>& changes);
// Tells each change, and makes it durably before the next. Errors: io; the earlier changes stay.
// Below the directory `data`, root acts with the rights of its owner; see server::AsDataOwner.
Result<void> carry_out(const std::vector<Change>& changes, bool is_dry_run,
                       const std::filesystem::path& data = {});
// Without a byte order mark or CRs; empty if there is no such file. Errors: io.
Result<std::string> text_of_file(const std::filesystem::path& path);

// The settings of a client whose files are `ca.pem`, STEM.pem and STEM.key in `directory`.
Settings connection_settings(const Site& site, const std::filesystem::path& directory,
                             const std::string& stem);
// The administrator's files, with `admin.env` for a shell to load.
void add_administrator(std::vector<Change>& changes, const Site& site, const KeyPair& pair,
                       const std::filesystem::path& directory);

}  // namespace conclave::setup
