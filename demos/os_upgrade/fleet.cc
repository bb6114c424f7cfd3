#include "conclave/os_upgrade/fleet.h"

#include <algorithm>
#include <cstddef>
#include <string_view>

#include "conclave/os_upgrade/plan.h"

namespace os_upgrade {

Fleet::Fleet() {
  for (int i = 0; i < kHosts; ++i) {
    const std::string name = "host-" + std::to_string(i + 1);
    hosts_[name] = {.name = name,
                    .rack = "rack-" + std::to_string(i / kHostsInRack + 1),
                    .ip = "127.0.0." + std::to_string(i + 11)};
  }
}

void Fleet::hear(const std::string& name, const std::string& report) {
  Host& host = hosts_.at(name);
  if (report == "serves") host.server_runs = true;
  if (report.starts_with("installs")) host.state = Host::State::upgrades;
  if (report.starts_with("fails")) host.state = Host::State::failed;
}

void Fleet::goes_down(const std::string& name) {
  hosts_.at(name).server_runs = false;
  fewest_in_service_ = std::min(fewest_in_service_, in_service());
}

void Fleet::is_done(const std::string& name) {
  hosts_.at(name).state = Host::State::upgraded;
}

void Fleet::gateway_sends_to(const std::set<std::string>& names) {
  for (auto& [name, host] : hosts_) host.in_gateway = names.contains(name);
  fewest_in_service_ = std::min(fewest_in_service_, in_service());
}

int Fleet::count(Host::State state) const {
  return static_cast<int>(std::ranges::count_if(
      hosts_, [state](const auto& host) { return host.second.state == state; }));
}

int Fleet::in_service() const {
  return static_cast<int>(
      std::ranges::count_if(hosts_, [](const auto& host) { return host.second.is_in_service(); }));
}

std::vector<std::string> Fleet::picture() const {
  constexpr std::string_view kMarks = ".>!#";  // in the order of Host::State
  std::map<std::string, std::string> racks;
  for (const auto& [name, host] : hosts_) {
    const char* const service = !host.server_runs ? "down   "
                                : host.in_gateway ? "serves "
                                                  : "drained";
    racks[host.rack].append("   ").append(1, kMarks.at(static_cast<std::size_t>(host.state)));
    racks[host.rack].append(" ").append(name).append(" ").append(service);
  }
  std::vector<std::string> lines{""};
  for (const auto& [rack, text] : racks) lines.emplace_back("  ").append(rack).append(text);
  lines.emplace_back("           # upgraded   > upgrades   . waits   ! failed");
  return lines;
}

}  // namespace os_upgrade
