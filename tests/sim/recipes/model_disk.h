#pragma once

#include <map>
#include <string>

#include "conclave/runner/permit/host.h"

namespace conclave::sim {

// A host's state directory. It outlasts the host's processes and boots.
class ModelDisk final : public runner::Disk {
 public:
  std::filesystem::path path_of(const std::string& name) const override { return name; }
  Result<std::vector<std::string>> list() const override {
    std::vector<std::string> names;
    names.reserve(files.size());
    for (const auto& [name, bytes] : files) names.push_back(name);
    return names;
  }
  Result<std::optional<std::string>> read(const std::string& name) const override {
    const auto found = files.find(name);
    return found == files.end() ? std::nullopt : std::optional(found->second);
  }
  Result<void> write(const std::string& name, std::string_view bytes) override {
    if (is_full) return Error{Errc::io, "the disk is full"};
    files[name] = bytes;
    return {};
  }
  Result<void> remove(const std::string& name) override {
    files.erase(name);
    return {};
  }

  void take_snapshot() { snapshot = files; }
  // Goes back to the latest snapshot, or to an empty directory if there is none.
  void roll_back() { files = snapshot; }

  std::map<std::string, std::string> files;
  std::map<std::string, std::string> snapshot;
  bool is_full = false;
};

}  // namespace conclave::sim
