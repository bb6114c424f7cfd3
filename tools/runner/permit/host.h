#pragma once

#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/store/executor.h"

namespace conclave::runner {

// The ports through which the pure code of this folder reaches the computer that it runs on.

// One directory that survives a reboot. A file is replaced as a whole, and each change is synced.
// Errors of all functions: io, with the path.
class Disk {
 public:
  virtual ~Disk() = default;

  virtual std::filesystem::path path_of(const std::string& name) const = 0;
  virtual Result<std::vector<std::string>> list() const = 0;
  // nullopt: there is no such file.
  virtual Result<std::optional<std::string>> read(const std::string& name) const = 0;
  virtual Result<void> write(const std::string& name, std::string_view bytes) = 0;
  // It is no error if the file does not exist.
  virtual Result<void> remove(const std::string& name) = 0;
};

// The lock by which a process keeps the other processes of its host from using a permit.
class PermitLock {
 public:
  virtual ~PermitLock() = default;

  // Gives up the lock that this process has, and takes that of `name`. False: another has it.
  virtual Result<bool> try_lock(const std::string& name) = 0;
  virtual void unlock() = 0;
};

// Whether two values of StateDirectory::machine_id() differ at most in the host name, which DHCP or
// cloud-init may change at a boot.
inline bool is_same_but_for_host_name(std::string_view one, std::string_view other) {
  const auto without_name = [](std::string_view id) {
    const std::size_t last = id.rfind('-');
    if (last == std::string_view::npos || last == 0) return id;
    const std::size_t before = id.rfind('-', last - 1);
    return before == std::string_view::npos ? id : id.substr(before);
  };
  return without_name(one) == without_name(other);
}

struct Host {
  Disk& disk;
  Executor& executor;  // of the store's client; its now() is the time since the boot
  // Both write a line to stderr, but --quiet silences the first.
  std::function<void(const std::string&)> tell;
  std::function<void(const std::string&)> warn;
};

}  // namespace conclave::runner
