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

// The state machines use the host's disk, locks and clock only through these interfaces.

// A directory that survives a reboot. Files are replaced atomically, and each change is synced. All
// methods fail with `io`, and the message names the path.
class Disk {
 public:
  virtual ~Disk() = default;

  virtual std::filesystem::path path_of(const std::string& name) const = 0;
  virtual Result<std::vector<std::string>> list() const = 0;
  // Returns the file's content, or nullopt if there is no such file.
  virtual Result<std::optional<std::string>> read(const std::string& name) const = 0;
  virtual Result<void> write(const std::string& name, std::string_view bytes) = 0;
  // Deletes the file. A missing file is not an error.
  virtual Result<void> remove(const std::string& name) = 0;
};

// A local lock that stops other processes on the same host from using a permit.
class PermitLock {
 public:
  virtual ~PermitLock() = default;

  // Releases the current lock, and tries to lock `name`. Returns false if another process has it.
  virtual Result<bool> try_lock(const std::string& name) = 0;
  virtual void unlock() = 0;
};

// Returns whether two values of StateDirectory::machine_id() are equal apart from the host name,
// which DHCP or cloud-init may change at boot.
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
  Executor& executor;  // the client's executor, whose now() returns the time since boot
  // Both functions write a line to stderr. --quiet silences `tell`, but not `warn`.
  std::function<void(const std::string&)> tell;
  std::function<void(const std::string&)> warn;
};

}  // namespace conclave::runner
