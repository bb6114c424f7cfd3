#include "conclave/rollout/host_list.h"

#include <algorithm>
#include <cstdint>

#include "conclave/base/crc32c.h"

namespace conclave::rollout {
namespace {

// etcd takes 128 operations in a transaction by default.
constexpr std::uint32_t kListParts = 64;

// Removes the first line from `parts`, and returns it.
std::string_view next_list_line(std::string_view& parts) {
  const std::string_view line = parts.substr(0, parts.find('\n'));
  parts.remove_prefix(std::min(line.size() + 1, parts.size()));
  return line;
}

}  // namespace

std::string list_part_of(const std::string& prefix, std::string_view id) {
  return prefix + std::to_string(crc32c(id) % kListParts);
}

std::map<std::string, std::string> list_parts(const std::string& prefix,
                                              const std::vector<RolloutPlan::Host>& hosts) {
  std::map<std::string, std::string> parts;
  if (hosts.empty()) return parts;
  for (std::uint32_t part = 0; part < kListParts; ++part) parts[prefix + std::to_string(part)];
  for (const auto& [id, zone] : hosts) {
    parts[list_part_of(prefix, id)].append(id).append("\t").append(zone).append("\n");
  }
  return parts;
}

std::optional<std::string> listed_zone(std::string_view parts, std::string_view id) {
  while (!parts.empty()) {
    const std::string_view line = next_list_line(parts);
    if (line.starts_with(id) && line.find('\t') == id.size()) {
      return std::string(line.substr(id.size() + 1));
    }
  }
  return std::nullopt;
}

std::vector<RolloutPlan::Host> listed_hosts(std::string_view parts) {
  std::vector<RolloutPlan::Host> hosts;
  while (!parts.empty()) {
    const std::string_view line = next_list_line(parts);
    const std::size_t tab = line.find('\t');
    if (tab == std::string_view::npos) continue;
    hosts.push_back({std::string(line.substr(0, tab)), std::string(line.substr(tab + 1))});
  }
  std::ranges::sort(hosts, {}, &RolloutPlan::Host::id);
  return hosts;
}

}  // namespace conclave::rollout
