#include "conclave/mirror/directory_target.h"

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstdio>
#include <sstream>
#include <system_error>
#include <vector>

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include "conclave/base/file.h"
#include "conclave/mirror/state.h"

namespace conclave::cli {
namespace {

namespace fs = std::filesystem;

constexpr char kState[] = "%state";
constexpr char kNames[] = "%names";
constexpr char kNew[] = "%new";      // a file that is being written
constexpr char kMoved[] = "%moved";  // a file that moves into a new directory, or out of one
constexpr char kValue[] = "%value";
constexpr char kEmpty[] = "%empty";

std::optional<std::string> contents(const fs::path& path) {
  Result<std::string> text = read_file(path);
  if (!text) return std::nullopt;
  return std::move(*text);
}

std::string encode(std::string_view part) {
  if (part.empty()) return kEmpty;
  const bool dots = part == "." || part == "..";
  std::string out;
  for (const char c : part) {
    const auto byte = static_cast<unsigned char>(c);
    char code[4];
    std::snprintf(code, sizeof(code), "%%%02x", byte);
    if (dots || c == '%' || byte < 0x20 || byte == 0x7f) {
      out += code;
    } else {
      out += c;
    }
  }
  return out;
}

std::string decode(const std::string& part) {
  if (part == kEmpty) return "";
  std::string out;
  for (std::size_t i = 0; i < part.size(); ++i) {
    if (part[i] == '%' && i + 2 < part.size()) {
      out += static_cast<char>(std::strtol(part.substr(i + 1, 2).c_str(), nullptr, 16));
      i += 2;
    } else {
      out += part[i];
    }
  }
  return out;
}

}  // namespace

bool DirectoryTarget::is_folder(const std::string& name) const {
  const auto below = names_.lower_bound(name + "/");
  return below != names_.end() && below->starts_with(name + "/");
}

fs::path DirectoryTarget::folder_of(std::string_view name) const {
  fs::path path = root_;
  for (std::size_t begin = 0; begin <= name.size();) {
    const std::size_t end = std::min(name.find('/', begin), name.size());
    path /= encode(name.substr(begin, end - begin));
    begin = end + 1;
  }
  return path;
}

fs::path DirectoryTarget::file_of(const std::string& name) const {
  return is_folder(name) ? folder_of(name) / kValue : folder_of(name);
}

Result<bool> DirectoryTarget::read_names() {
  std::istringstream lines(contents(root_ / kNames).value_or(""));
  for (std::string line; std::getline(lines, line);) owned_.insert(decode(line));
  bool complete = true;
  std::vector<fs::path> unfinished;
  std::vector<fs::path> folders;
  for (const auto& entry : fs::recursive_directory_iterator(root_)) {
    if (entry.is_directory() && !entry.is_symlink()) folders.push_back(entry.path());
    if (entry.is_directory()) continue;
    const fs::path path = entry.path().lexically_relative(root_);
    if (path == kState || path == kNames) continue;
    if (path == kNew || path == kMoved) {
      unfinished.push_back(entry.path());
      continue;
    }
    std::string name;
    const char* separator = "";
    for (const fs::path& part : path) {
      if (part == kValue) break;
      name += separator + decode(part.string());
      separator = "/";
    }
    if (!owned_.contains(name)) {
      return Error{
          Errc::refused,
          entry.path().string() + " was not written by a mirror; move it out of " + root_.string()};
    }
    complete = names_.insert(name).second && complete;
  }
  for (const fs::path& path : unfinished) fs::remove(path);
  // Removes empty directories, which could be in the way of a file. Nested ones come later in the
  // list, so it is read backwards.
  for (auto folder = folders.rbegin(); folder != folders.rend(); ++folder) {
    std::error_code not_empty;
    fs::remove(*folder, not_empty);
  }
  return complete && unfinished.empty();
}

Result<std::optional<MirrorPoint>> DirectoryTarget::begin(const std::stop_token&) {
  try {
    fs::create_directories(root_);
    lock_.reset(::opendir(root_.c_str()));
    if (lock_ && ::flock(::dirfd(lock_.get()), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
      return Error{Errc::refused, "another mirror writes to " + root_.string()};
    }
    const auto state = contents(root_ / kState);
    if (!state && !fs::is_empty(root_)) {
      return Error{Errc::refused, root_.string() +
                                      " has files that no mirror has written; give it an empty "
                                      "directory, or a new one"};
    }
    const MirrorState present = MirrorState::decode(state.value_or(""));
    const auto other = present.other_than(origin_);
    if (other && !replaces_) {
      return Error{Errc::refused,
                   root_.string() + " has " + *other + "; give it another directory, or --replace"};
    }
    const Result<bool> complete = read_names();
    if (!complete) return complete.error();
    if (!*complete || other || present.revision == 0) return std::optional<MirrorPoint>();
    return std::optional(
        MirrorPoint{present.origin.cluster_id, present.revision, std::ssize(names_)});
  } catch (const fs::filesystem_error& error) {
    return Error{Errc::io, "cannot use " + root_.string() + ": " + error.code().message()};
  }
}

Result<void> DirectoryTarget::take(const MirrorStep& step, const std::stop_token& stop) {
  try {
    if (step.is_whole) {
      // Until this step is complete, the directory matches no revision of the source.
      if (Result<void> marked = write_state(step.cluster_id, 0); !marked) return marked;
      left_out_.clear();
      const std::set<std::string> present = names_;
      for (const std::string& name : present) {
        if (!step.changes.contains(name)) erase(name);
      }
    }
    if (Result<void> claimed = claim_names(step); !claimed) return claimed;
    for (const auto& [name, value] : step.changes) {
      if (stop.stop_requested()) return Error{Errc::cancelled, "interrupted"};
      if (!value) {
        erase(name);
        left_out_.erase(name);
      } else if (!has_room_for(name)) {
        left_out_.insert(name);
      } else if (!step.is_whole || !names_.contains(name) || contents(file_of(name)) != value) {
        if (Result<void> written = write(name, *value); !written) return written;
      }
    }
    if (owned_.size() != names_.size()) {
      owned_ = names_;
      if (Result<void> written = write_owned(); !written) return written;
    }
  } catch (const fs::filesystem_error& error) {
    return Error{Errc::io,
                 "cannot write " + error.path1().string() + ": " + error.code().message()};
  }
  return write_state(step.cluster_id, step.revision);
}

// Names are recorded before their files exist, so that a crash leaves no file that looks foreign.
Result<void> DirectoryTarget::claim_names(const MirrorStep& step) {
  const std::size_t before = owned_.size();
  for (const auto& [name, value] : step.changes) {
    if (value) owned_.insert(name);
  }
  return owned_.size() == before ? Result<void>() : write_owned();
}

Result<void> DirectoryTarget::write_owned() const {
  if (owned_.empty()) {
    fs::remove(root_ / kNames);
    return {};
  }
  std::string lines;
  for (const std::string& name : owned_) lines += encode(name) + '\n';
  if (Result<void> good = write_synced(root_ / kNew, lines); !good) return good;
  return rename_over(root_ / kNew, root_ / kNames);
}

bool DirectoryTarget::has_room_for(const std::string& name) const {
  const long part_max = ::pathconf(root_.c_str(), _PC_NAME_MAX);
  const fs::path path = folder_of(name);
  // The key may later need a directory with its own value in it.
  const bool whole_fits = path.string().size() + sizeof(kValue) + 1 < PATH_MAX;
  return whole_fits && std::all_of(path.begin(), path.end(), [part_max](const fs::path& part) {
           return part_max < 0 || std::ssize(part.native()) <= part_max;
         });
}

Result<void> DirectoryTarget::write_state(std::uint64_t cluster_id, std::int64_t revision) const {
  const MirrorState state{.origin = {cluster_id, origin_.prefix}, .revision = revision};
  if (Result<void> good = write_synced(root_ / kNew, state.encode()); !good) return good;
  return rename_over(root_ / kNew, root_ / kState);
}

Result<void> DirectoryTarget::write(const std::string& name, const std::string& value) {
  if (!names_.contains(name)) make_room(name);
  const fs::path file = file_of(name);
  if (Result<void> good = write_successor(root_ / kNew, file, value); !good) return good;
  return rename_over(root_ / kNew, file);
}

// Makes the directories for a new key. If the file of another key is in the way, moves it into the
// new directory.
void DirectoryTarget::make_room(const std::string& name) {
  for (std::size_t slash = name.find('/'); slash != std::string::npos;
       slash = name.find('/', slash + 1)) {
    const std::string above = name.substr(0, slash);
    const fs::path folder = folder_of(above);
    const bool in_the_way = names_.contains(above) && !is_folder(above);
    if (in_the_way) fs::rename(folder, root_ / kMoved);
    fs::create_directories(folder);
    if (in_the_way) fs::rename(root_ / kMoved, folder / kValue);
  }
  names_.insert(name);
}

void DirectoryTarget::erase(const std::string& name) {
  if (!names_.contains(name)) return;
  fs::remove(file_of(name));
  names_.erase(name);
  // Removes directories that are empty now.
  for (std::size_t slash = name.rfind('/'); slash != std::string::npos;
       slash = slash == 0 ? std::string::npos : name.rfind('/', slash - 1)) {
    const std::string above = name.substr(0, slash);
    if (is_folder(above)) return;
    const fs::path folder = folder_of(above);
    const bool has_value = names_.contains(above);
    if (has_value) fs::rename(folder / kValue, root_ / kMoved);
    fs::remove(folder);
    if (has_value) fs::rename(root_ / kMoved, folder);
    if (has_value) return;
  }
}

}  // namespace conclave::cli
