#include "conclave/pipe/parent.h"

#include <fstream>
#include <string>
#include <string_view>

namespace conclave::pipe_bridge {
namespace {

// Returns what follows `label` in the first line of the file that has it, or else "".
std::string text_after(std::string_view label, const std::string& path) {
  std::ifstream file(path);
  for (std::string line; std::getline(file, line);) {
    if (const auto at = line.find(label); at != std::string::npos)
      return line.substr(at + label.size());
  }
  return "";
}

}  // namespace

bool is_parent_stopped() {
  // Avoid getppid(), because /proc may belong to another PID namespace.
  const std::string parent = "/proc/" + text_after("PPid:\t", "/proc/self/status");
  const std::string state = text_after("State:\t", parent + "/status");
  // The state does not show a frozen cgroup, so check the paths that systemd and containers use.
  const std::string root = "/sys/fs/cgroup";
  const std::string events = text_after("0::", parent + "/cgroup") + "/cgroup.events";
  const std::string freezer = root + "/freezer" + text_after(":freezer:", parent + "/cgroup");
  return state.starts_with('T') || state.starts_with('t') ||
         text_after("frozen ", root + events) == "1" ||
         text_after("frozen ", root + "/unified" + events) == "1" ||
         text_after("", freezer + "/freezer.state") == "FROZEN";
}

}  // namespace conclave::pipe_bridge
