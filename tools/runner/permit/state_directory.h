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
  // Only for the files of a permit that another process holds. It has no machine id and no locks.
  explicit StateDirectory(std::filesystem::path path) : path_(std::move(path)) {}
  // Makes the directory if need be. The default `path` is /var/lib/conclave-pinned for root, and
  // .local/state/conclave-pinned in the home of any other user. A namespace gets a directory of its
  // own in there.
  //
  // Call it before guardians are forked. They then share its locks, so a permit stays locked until
  // its command is gone, even if this process is killed. Errors: io, with the path.
  static Result<StateDirectory> open(const std::optional<std::filesystem::path>& path,
                                     std::string_view key_namespace = {});

  // Made of the host name, /etc/machine-id and the directory's number. So neither a copy of the
  // disk nor a host that shares the directory has the same id.
  const std::string& machine_id() const { return machine_id_; }
  // Only the owner may read the files that are written from now on.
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
  Result<void> sync() const;

  std::filesystem::path path_;
  UniqueFd lock_{};
  std::string machine_id_{};
  bool has_private_files_ = false;
};

}  // namespace conclave::runner
