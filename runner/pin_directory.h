#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "conclave/base/os/unique_fd.h"
#include "conclave/base/result.h"
#include "conclave/runner/pinned_run.h"

namespace conclave::runner {

// The directory in which a machine keeps its pinned permits:
//
//   machine                      a random number that tells this directory from all others
//   lock                         empty; the process that uses a permit locks one byte of it
//   <hash>-<token>.run           a PinnedRun; the hash is of the semaphore's name and the id
//   <hash>-<token>.checkpoint    its checkpoint
//
// A file is replaced as a whole, and synced. Errors of all functions: io, with the path.
class PinDirectory {
 public:
  // /var/lib/conclave-pinned for root, otherwise .local/state/conclave-pinned in the user's home.
  // It does not go by the environment, which differs between a shell and cron.
  static Result<std::filesystem::path> usual_path();
  // Makes the directory if need be. Call it before guardians are forked: they share its locks, so a
  // permit stays locked until its command is gone, even if this process is killed.
  static Result<PinDirectory> open(const std::filesystem::path& path);

  // Made of the host's name, /etc/machine-id and the directory's number: so neither a copy of the
  // disk, nor a host that shares the directory, is this machine.
  const std::string& machine() const { return machine_; }
  const std::filesystem::path& path() const { return path_; }
  static std::string draw_token();

  // This machine's run with the name and id of `wanted`, and with one of its endpoints or, failing
  // that, with its token. Errc::corrupt: a file that may be that run cannot be read.
  Result<std::optional<PinnedRun>> find(const PinnedRun& wanted) const;
  // Gives up the lock that this process has, and takes that of the token. False: another has it.
  Result<bool> try_lock(const std::string& token);
  Result<void> save(const PinnedRun& run) const;
  Result<void> remove(const PinnedRun& run) const;
  std::filesystem::path checkpoint_path(const PinnedRun& run) const;

 private:
  PinDirectory(std::filesystem::path path, UniqueFd lock, std::string machine)
      : path_(std::move(path)), lock_(std::move(lock)), machine_(std::move(machine)) {}

  std::filesystem::path path_;
  UniqueFd lock_;
  std::string machine_;
};

// Replaces any file of the directory as a whole, and syncs it.
Result<void> write_pinned_file(const std::filesystem::path& path, std::string_view bytes);

// The checkpoint at a checkpoint_path(); nullopt: there is none. Errors: not_held: the run is over.
Result<std::optional<std::string>> read_pinned_checkpoint(const std::filesystem::path& path);
Result<void> write_pinned_checkpoint(const std::filesystem::path& path, std::string_view bytes);

}  // namespace conclave::runner
