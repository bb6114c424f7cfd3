#include "conclave/render/driver/rendered_file.h"

#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "conclave/base/bytes.h"
#include "conclave/base/digest.h"
#include "conclave/base/os/file.h"
#include "conclave/base/os/stop.h"
#include "conclave/base/os/unique_fd.h"
#include "conclave/base/os/write_all.h"
#include "conclave/base/text/format.h"
#include "conclave/runner/guardian/guarded_command.h"

namespace conclave::render {
namespace {

namespace fs = std::filesystem;

Error cannot_write(const std::string& path) {
  const int error = errno;
  return errno_error("cannot write " + path, error);
}

Result<void> write_in_place(const std::string& path, std::string_view text,
                            const std::stop_token& stop) {
  const auto open_now = [&path] {
    return UniqueFd(::open(path.c_str(), O_WRONLY | O_APPEND | O_NONBLOCK | O_CLOEXEC));
  };
  UniqueFd file = open_now();
  // The FIFO has no reader yet. A blocking open() would not return when a stop is requested.
  while (!file.valid() && errno == ENXIO && fs::is_fifo(path)) {
    if (!sleep_for(std::chrono::milliseconds(50), stop)) {
      return Error{Errc::cancelled, "interrupted"};
    }
    file = open_now();
  }
  if (!file.valid() || ::fcntl(file.get(), F_SETFL, O_APPEND) != 0) return cannot_write(path);
  if (write_all(file.get(), text) != 0) return cannot_write(path);
  return {};
}

bool is_mount_point(const fs::path& path) {
  struct statx there {};
  return ::statx(AT_FDCWD, path.c_str(), 0, 0, &there) == 0 &&
         (there.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0;
}

// Overwrites the file without emptying it first. A full disk is detected before any byte changes.
Result<void> overwrite(const std::string& path, std::string_view text) {
  const UniqueFd file(::open(path.c_str(), O_WRONLY | O_CLOEXEC));
  if (!file.valid()) return cannot_write(path);
  const off_t size = std::ssize(text);
  if (size > 0 && ::fallocate(file.get(), FALLOC_FL_KEEP_SIZE, 0, size) != 0 &&
      (errno == ENOSPC || errno == EDQUOT)) {
    return cannot_write(path);
  }
  if (write_all(file.get(), text) != 0) return cannot_write(path);
  if (::ftruncate(file.get(), size) != 0 || ::fdatasync(file.get()) != 0) return cannot_write(path);
  return {};
}

bool is_private_folder(const fs::path& path) {
  struct stat there {};
  return ::lstat(path.c_str(), &there) == 0 && S_ISDIR(there.st_mode) &&
         there.st_uid == ::geteuid() && (there.st_mode & 077) == 0;
}

constexpr char kRecordEnding[] = ".conclave";
// `render` deletes the files with these two endings, so they must not match a user's file.
constexpr char kFallbackEnding[] = ".conclave-fallback";
constexpr char kReloadEnding[] = ".conclave-reload";

class RenderedFile final : public OutputFile {
 public:
  RenderedFile(std::string path, const FileOptions& options, std::stop_token stop)
      : path_(std::move(path)),
        access_(options.access),
        timeout_(options.exec_timeout),
        stop_(std::move(stop)) {}

  Result<void> open(const FileOptions& options, std::span<char> command_line) {
    const Result<FilePlace> place = find_place(path_);
    if (!place) return place.error();
    place_ = *place;
    if (place->in_place && (!options.checks.empty() || !options.installed_checks.empty())) {
      return Error{Errc::invalid_argument,
                   "--check needs a file that can be replaced, and " + options.path + " is none"};
    }
    // An unwritable path is fatal only at startup. Later, `render` retries failed writes.
    if (Result<void> good = check_writable(); !good) return good.error();
    for (const auto& [texts, lines] : {std::pair(&options.checks, &checks_),
                                       std::pair(&options.installed_checks, &installed_checks_),
                                       std::pair(&options.exec, &exec_)}) {
      for (const std::string& text : *texts) {
        auto prepared = prepare_repeated({"/bin/sh", "-c", text}, command_line);
        if (!prepared) return prepared.error();
        lines->push_back(std::move(*prepared));
      }
    }
    return {};
  }

  Result<std::optional<std::string>> read() override {
    // A symbolic link may have changed since the last call.
    const Result<FilePlace> place = find_place(path_);
    if (!place) return place.error();
    place_ = *place;
    if (place_.in_place) return written_;
    // Recreate the temporary folder if needed, because many hosts delete old files in /tmp.
    if (!temp_folder_.empty() && !is_private_folder(temp_folder_)) {
      if (Result<void> made = make_temp_folder(); !made) return made.error();
    }
    return read_file_if_present(place_.path);
  }

  std::string read_record() override {
    if (place_.in_place) return record_;
    const Result<std::string> text = read_file(sidecar_path(kRecordEnding));
    return text ? *text : "";
  }

  Result<void> write_record(const std::string& text) override {
    record_ = text;
    return place_.in_place ? Result<void>() : write_sidecar(sidecar_path(kRecordEnding), text);
  }

  Result<std::string> save(const std::string& text) override {
    for (int number = 1;; ++number) {
      const fs::path copy = sidecar_path(".saved-" + std::to_string(number));
      std::error_code unknown;
      if (!fs::exists(fs::symlink_status(copy, unknown))) {
        if (Result<void> good = write_sidecar(copy, text); !good) return good.error();
        return copy.string();
      }
      if (const auto there = read_file(copy); there && *there == text) return copy.string();
    }
  }

  std::optional<std::string> read_fallback() override {
    if (place_.in_place) return std::nullopt;
    Result<std::string> text = read_file(sidecar_path(kFallbackEnding));
    return text ? std::optional(*std::move(text)) : std::nullopt;
  }

  Result<void> write_fallback(const std::string& text) override {
    return installed_checks_.empty() ? Result<void>()
                                     : write_sidecar(sidecar_path(kFallbackEnding), text);
  }

  void remove_fallback() override {
    std::error_code ignored;
    if (!place_.in_place) fs::remove(sidecar_path(kFallbackEnding), ignored);
  }

  Result<void> prepare(const std::string& text, bool checks) override {
    prepared_ = text;
    if (place_.in_place) return {};
    prepared_path_ =
        successor_path(temp_folder_.empty() ? place_.path : temp_folder_ / place_.path.filename());
    Result<void> good = write_with_permissions(prepared_path_, text);
    if (good && checks) good = run(checks_, "--check", prepared_path_, Errc::refused);
    if (!good) discard();
    return good;
  }

  Result<void> install() override {
    Result<void> good;
    if (place_.in_place) {
      good = write_in_place(path_, prepared_, stop_);
      if (good) written_ = prepared_;
    } else if (std::rename(prepared_path_.c_str(), place_.path.c_str()) == 0) {
      // Ignore an error, because the file is already visible, and must be checked and loaded.
      static_cast<void>(sync_directory_of(place_.path));
    } else {
      const bool is_mounted = errno == EBUSY || !temp_folder_.empty();
      good = is_mounted ? overwrite(place_.path, prepared_) : cannot_write(place_.path);
    }
    discard();
    return good;
  }

  void discard() override {
    std::error_code ignored;
    if (!prepared_path_.empty()) fs::remove(std::exchange(prepared_path_, {}), ignored);
    prepared_ = std::string();
  }

  Result<void> remove() override {
    if (::unlink(place_.path.c_str()) != 0) return cannot_write(place_.path);
    static_cast<void>(sync_directory_of(place_.path));
    return {};
  }

  Result<void> check_installed() override {
    return run(installed_checks_, "--check-installed", path_, Errc::refused);
  }

  Result<void> exec() override { return run(exec_, "--exec", path_, Errc::timed_out); }

  // Marks a pending reload with an empty file, which can be created even on a full disk. The file
  // needs no sync, because a reboot also ends any pending reload.
  void mark_reload(bool is_open) override {
    if (place_.in_place || exec_.empty()) return;
    const fs::path mark = sidecar_path(kReloadEnding);
    if (is_open) {
      const UniqueFd made(::open(mark.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
    } else {
      ::unlink(mark.c_str());
    }
  }

  bool has_reload_mark() override {
    std::error_code unknown;
    return !place_.in_place && !exec_.empty() && fs::exists(sidecar_path(kReloadEnding), unknown);
  }

 private:
  Result<void> check_writable() {
    if (!place_.in_place && !is_mount_point(place_.path)) return check_replaceable(place_.path);
    if (::access(place_.path.c_str(), W_OK) != 0) return cannot_write(path_);
    if (place_.in_place || check_replaceable(place_.path)) return {};
    return make_temp_folder();
  }

  // Each run uses the same folder, so that the next run finds the record. The name depends on the
  // inode, because containers that share /tmp may have different files at the same path.
  Result<void> make_temp_folder() {
    struct stat file {};
    if (::stat(place_.path.c_str(), &file) != 0) return cannot_write(place_.path);
    std::error_code unknown;
    const Digest digest = digest_of(std::to_string(file.st_ino) + place_.path.string());
    std::string folder = fs::temp_directory_path(unknown) /
                         ("conclave-render-" + std::to_string(::geteuid()) + "-" + hex(digest));
    if (::mkdir(folder.c_str(), 0700) != 0 && errno != EEXIST) return cannot_write(folder);
    if (!is_private_folder(folder)) {
      // Another user has taken the name.
      folder += "-XXXXXX";
      if (::mkdtemp(folder.data()) == nullptr) return cannot_write(folder);
    }
    temp_folder_ = folder;
    return {};
  }

  // Returns the path of the hidden companion file with this ending.
  fs::path sidecar_path(const std::string& ending) const {
    return (temp_folder_.empty() ? place_.path.parent_path() : temp_folder_) /
           ("." + place_.path.filename().string() + ending);
  }

  // Writes a file that is readable only by the users who can read the rendered file.
  Result<void> write_with_permissions(const fs::path& path, const std::string& text) const {
    const bool is_access_given = access_.user || access_.group || access_.mode;
    if (std::error_code unknown; is_access_given && !fs::exists(place_.path, unknown))
      return create_file(path, text, access_);
    Result<void> written = write_successor(path, place_.path, text);
    if (written || !is_mount_point(place_.path)) return written;
    // Fall back to a private file. A mounted file is overwritten, so it keeps its owner anyway.
    const UniqueFd own(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
    return own.valid() ? write_synced(path, text) : written;
  }

  Result<void> write_sidecar(const fs::path& path, const std::string& text) const {
    const fs::path part = successor_path(path.parent_path() / "part");
    Result<void> good = write_with_permissions(part, text);
    if (good) good = rename_over(part, path);
    std::error_code ignored;
    if (!good) fs::remove(part, ignored);
    return good;
  }

  // Runs the shell commands in order, until one fails. `too_long` is the error code for a command
  // that exceeds --exec-timeout.
  Result<void> run(std::vector<GuardedCommand>& lines, const std::string& flag,
                   const std::string& file, Errc too_long) {
    for (GuardedCommand& line : lines) {
      const Instant deadline = timeout_.count() > 0 ? BootClock::now() + timeout_ : Instant::max();
      const CommandEnd end = run_once(line, {{"CONCLAVE_FILE", file}}, stop_, deadline);
      if (stop_.stop_requested()) return Error{Errc::cancelled, flag + " was interrupted"};
      if (!end.started) {
        return Error{Errc::refused, errno_error(flag + " cannot be run", end.error_number).message};
      }
      if (BootClock::now() >= deadline) {
        return Error{too_long, flag + " took longer than --exec-timeout, and was terminated"};
      }
      const int status = WIFEXITED(end.wait_status) ? WEXITSTATUS(end.wait_status)
                                                    : 128 + WTERMSIG(end.wait_status);
      const bool backs_off = &lines == &exec_ && status == kReloadRefusedStatus;
      const Errc code = backs_off ? Errc::would_block : Errc::refused;
      if (status != 0) return Error{code, formatted("{} exited with status {}", flag, status)};
    }
    return {};
  }

  const std::string path_;
  const FileAccess access_;
  const std::chrono::milliseconds timeout_;  // the limit for each shell command; 0: none
  const std::stop_token stop_;
  FilePlace place_{};         // as of the last read()
  fs::path temp_folder_{};    // the temporary folder, if there is one
  fs::path prepared_path_{};  // the prepared file
  std::string prepared_{};    // the prepared file's text
  std::vector<GuardedCommand> checks_{};
  std::vector<GuardedCommand> installed_checks_{};
  std::vector<GuardedCommand> exec_{};
  // For a FIFO or a device, the last text and the record are kept in memory.
  std::optional<std::string> written_{};
  std::string record_{};
};

}  // namespace

Result<std::unique_ptr<OutputFile>> open_file(const FileOptions& options,
                                              std::span<char> command_line, std::stop_token stop) {
  // Make the path absolute, because the shell commands get it and may change their directory.
  std::error_code unknown;  // the path then stays relative
  const fs::path whole = fs::absolute(options.path, unknown);
  auto file = std::make_unique<RenderedFile>(unknown ? options.path : whole.string(), options,
                                             std::move(stop));
  if (Result<void> opened = file->open(options, command_line); !opened) return opened.error();
  return std::unique_ptr<OutputFile>(std::move(file));
}

}  // namespace conclave::render
