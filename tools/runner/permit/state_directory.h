#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/os/unique_fd.h"
#include "conclave/base/result.h"
#include "conclave/runner/permit/host.h"

namespace conclave::runner {

// The directory of --state-dir, in which a host keeps the permits of semaphores and rollouts:
//
//   machine                     a random number that tells this directory from all others
//   lock                        empty; the process that uses a permit locks one byte of it
//   *.run, *.checkpoint         see permit_files.h
//   namespace-*/                the same for each namespace
class StateDirectory final : public Disk, public PermitLock {
 public:
  // Gives access to another process's permit files. machine_id() and try_lock() cannot be used.
  explicit StateDirectory(std::filesystem::path path) : path_(std::move(path)) {}
  // Opens the directory, creating it if needed. The default `path` is /var/lib/conclave-pinned for
  // root, and ~/.local/state/conclave-pinned for other users. A namespace gets a subdirectory.
  //
  // Call this before forking guardians. They then share the locks, so a permit stays locked until
  // its command is gone, even if this process is killed. Errors: io, naming the path.
  static Result<StateDirectory> open(const std::optional<std::filesystem::path>& path,
                                     std::string_view key_namespace = {});

  // Returns an id that combines the host name, /etc/machine-id and the directory's random number.
  // So a clone of the disk, or another host that shares the directory, gets a different id.
  const std::string& machine_id() const { return machine_id_; }
  // Makes the files that are written after this call readable only by their owner.
  void make_files_private() { has_private_files_ = true; }

  Result<bool> try_lock(const std::string& name) override;
  void unlock() override;
  std::filesystem::path path_of(const std::string& name) const override { return path_ / name; }
  Result<std::vector<std::string>> list() const override;
  Result<std::optional<std::string>> read(const std::string& name) const override;
  Result<void> write(const std::string& name, std::string_view bytes) override;
  Result<void> remove(const std::string& name) override;

 private:
  Result<std::string> own_number();

  std::filesystem::path path_;
  UniqueFd lock_{};
  std::string machine_id_{};
  bool has_private_files_ = false;
};

}  // namespace conclave::runner
