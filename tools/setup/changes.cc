#include "conclave/setup/changes.h"

#include <algorithm>
#include <cerrno>
#include <optional>
#include <system_error>

#include <fcntl.h>
#include <grp.h>
#include <spawn.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "conclave/base/os/file.h"
#include "conclave/base/os/write_all.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/saved_text.h"
#include "conclave/node/data_directory.h"
#include "conclave/wal/disk.h"

namespace conclave::setup {
namespace {

Error failure_of(const std::string& what, int number) {
  const bool is_denied = number == EACCES || number == EPERM;
  return {Errc::io, formatted("cannot {}: {}{}", what, std::generic_category().message(number),
                              is_denied && ::geteuid() != 0 ? "; run this as root" : "")};
}

// Creates the file with mode 0600, and sets its final mode only after its group.
Result<void> write_fresh(const std::filesystem::path& fresh, const WriteFile& file) {
  const int made = ::open(fresh.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, kPrivate);
  if (made < 0) return failure_of("write " + file.path.string(), errno);
  ::close(made);
  if (Result<void> written = write_synced(fresh, file.text); !written) return written;
  if (!file.group.empty()) {
    const group* const found =
        ::getgrnam(file.group.c_str());  // NOLINT(concurrency-mt-unsafe): the only caller
    if (found == nullptr) return Error{Errc::io, "there is no group " + file.group};
    if (::chown(fresh.c_str(), ::geteuid(), found->gr_gid) != 0)
      return failure_of("give away " + file.path.string(), errno);
  }
  if (::chmod(fresh.c_str(), file.mode) != 0)
    return failure_of("write " + file.path.string(), errno);
  return {};
}

bool has_link_to_replace(const WriteFile& file) {
  std::error_code absent;
  return file.replaces_link && std::filesystem::is_symlink(file.path, absent);
}

bool is_needed(const WriteFile& file) {
  const Result<std::string> before = read_file(file.path);
  return !before || *before != file.text || has_link_to_replace(file);
}

bool is_needed(const MoveFile& /*move*/) {
  return true;
}

bool is_needed(const RemovePath& removal) {
  std::error_code error;
  return std::filesystem::symlink_status(removal.path, error).type() !=
         std::filesystem::file_type::not_found;
}

bool is_needed(const RunProgram& program) {
  return !program.is_quiet;
}

Result<void> make(const WriteFile& file, bool is_dry_run) {
  if (!is_needed(file)) return {};
  tell(is_dry_run, "write " + file.path.string());
  if (is_dry_run) return {};
  std::error_code error;
  if (std::filesystem::create_directories(file.path.parent_path(), error)) {
    ::chmod(file.path.parent_path().c_str(), file.mode == kPrivate ? 0700 : 0755);
  }
  if (error) return failure_of("make " + file.path.parent_path().string(), error.value());
  const bool is_link = has_link_to_replace(file);
  const Result<FilePlace> place = is_link ? FilePlace{file.path} : find_place(file.path);
  if (!place) return place.error();
  if (place->in_place) return Error{Errc::io, file.path.string() + " is no regular file"};
  const std::filesystem::path fresh = successor_path(place->path);
  struct stat former {};
  const bool keeps_access = !is_link && ::stat(place->path.c_str(), &former) == 0 &&
                            (file.mode == kPublic || (former.st_mode & S_IRWXO) == 0);
  Result<void> done =
      keeps_access ? write_successor(fresh, place->path, file.text) : write_fresh(fresh, file);
  if (done) done = rename_over(fresh, place->path);
  if (done) return sync_directory_of(place->path);
  std::filesystem::remove(fresh, error);
  return done;
}

Result<void> make(const MoveFile& move, bool is_dry_run) {
  tell(is_dry_run, formatted("move {} to {}", move.from.string(), move.to.string()));
  if (is_dry_run) return {};
  Result<void> done = wal::PosixDisk().make_directory(move.to.parent_path());
  if (done) done = rename_over(move.from, move.to);
  if (done) done = sync_directory_of(move.to);
  return done ? sync_directory_of(move.from) : done;
}

Result<void> make(const RemovePath& removal, bool is_dry_run) {
  if (!is_needed(removal)) return {};
  tell(is_dry_run, "remove " + removal.path.string());
  if (is_dry_run) return {};
  std::error_code error;
  std::filesystem::remove_all(removal.path, error);
  if (error) return failure_of("remove " + removal.path.string(), error.value());
  return sync_directory_of(removal.path);
}

Result<void> make(RunProgram program, bool is_dry_run) {
  const std::string line = joined(program.words, " ");
  if (is_needed(program)) tell(is_dry_run, "run " + line);
  if (is_dry_run) return {};
  std::vector<char*> words;
  words.reserve(program.words.size() + 1);
  for (std::string& word : program.words) words.push_back(word.data());
  words.push_back(nullptr);
  pid_t child = 0;
  if (const int error = ::posix_spawnp(&child, program.words.at(0).c_str(), nullptr, nullptr,
                                       words.data(), environ)) {
    return failure_of("run " + line, error);
  }
  int status = 0;
  if (::waitpid(child, &status, 0) != child || status != 0)
    return Error{Errc::io, line + " has failed"};
  return {};
}

std::string path_of(const Change& change) {
  if (const auto* file = std::get_if<WriteFile>(&change)) return file->path;
  if (const auto* move = std::get_if<MoveFile>(&change)) return move->from;
  if (const auto* removal = std::get_if<RemovePath>(&change)) return removal->path;
  return "";
}

}  // namespace

void tell(bool is_dry_run, const std::string& step) {
  write_all(STDOUT_FILENO, (is_dry_run ? "would " : "") + printable(step) + "\n");
}

bool changes_anything(const std::vector<Change>& changes) {
  return std::ranges::any_of(changes, [](const Change& change) {
    return std::visit([](const auto& one) { return is_needed(one); }, change);
  });
}

Result<void> carry_out(const std::vector<Change>& changes, bool is_dry_run,
                       const std::filesystem::path& data) {
  for (const Change& change : changes) {
    std::optional<server::AsDataOwner> as_owner;
    if (!data.empty() && path_of(change).starts_with((data / "").string()))
      as_owner.emplace(data, /*is_repair=*/false);
    Result<void> done = std::visit([&](const auto& one) { return make(one, is_dry_run); }, change);
    if (!done) return done;
  }
  return {};
}

Result<std::string> text_of_file(const std::filesystem::path& path) {
  Result<std::string> bytes = read_file(path);
  if (!bytes) return bytes.error().code == Errc::not_found ? std::string() : bytes;
  std::string text = saved_text(*bytes);
  if (const Result<void> known = check_encoding(text); !known)
    return Error{Errc::io, path.string() + ": " + known.error().message};
  return text;
}

Settings connection_settings(const Site& site, const std::filesystem::path& directory,
                             const std::string& stem) {
  return {{"CONCLAVE_ENDPOINTS", joined(site.endpoints(), ",")},
          {"CONCLAVE_CACERT", directory / "ca.pem"},
          {"CONCLAVE_CERT", directory / (stem + ".pem")},
          {"CONCLAVE_KEY", directory / (stem + ".key")}};
}

void add_administrator(std::vector<Change>& changes, const Site& site, const KeyPair& pair,
                       const std::filesystem::path& directory) {
  std::string exports;
  for (const auto& [name, value] : connection_settings(site, directory, kAdministratorName)) {
    exports.append("export ").append(name).append("=").append(shell_word(value)).append("\n");
  }
  changes.emplace_back(WriteFile{directory / "root.key", pair.key, kPrivate});
  changes.emplace_back(WriteFile{directory / "root.pem", pair.certificate});
  changes.emplace_back(WriteFile{directory / "admin.env", exports});
}

}  // namespace conclave::setup
