#include "conclave/runner/hooks/machine_identity.h"

#include <cstdint>
#include <filesystem>
#include <memory>
#include <set>
#include <system_error>

#include <ifaddrs.h>
#include <netpacket/packet.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "conclave/base/bytes.h"
#include "conclave/base/digest.h"
#include "conclave/base/os/file.h"
#include "conclave/base/text/display.h"

namespace conclave::runner {
namespace {

// Of the cards in this network namespace. Virtual links are left out, because their addresses are
// random or the same on every host.
std::set<std::string> addresses_of_cards() {
  std::set<std::string> addresses;
  ifaddrs* first = nullptr;
  if (::getifaddrs(&first) != 0) return addresses;
  const std::unique_ptr<ifaddrs, decltype(&::freeifaddrs)> owner(first, &::freeifaddrs);
  for (const ifaddrs* link = first; link != nullptr; link = link->ifa_next) {
    if (link->ifa_addr == nullptr || link->ifa_addr->sa_family != AF_PACKET) continue;
    const std::filesystem::path folder = std::filesystem::path("/sys/class/net") / link->ifa_name;
    const Result<std::string> index = read_file(folder / "ifindex");
    const Result<std::string> address = read_file(folder / "address");
    const int own_index = reinterpret_cast<const sockaddr_ll*>(link->ifa_addr)->sll_ifindex;
    std::error_code ignored;
    if (address && index && *index == std::to_string(own_index) + "\n" &&
        std::filesystem::exists(folder / "device", ignored)) {
      addresses.insert(*address);
    }
  }
  return addresses;
}

// The system's ids are not meant to leave the machine.
std::string digest_text(const std::string& text) {
  return hex(digest_of("conclave elect\n" + text));
}

}  // namespace

MachineIdentity MachineIdentity::of_this_process() {
  const Result<std::string> boot_id = read_file("/proc/sys/kernel/random/boot_id");
  struct stat network {};
  if (!boot_id || boot_id->empty() || ::stat("/proc/self/ns/net", &network) != 0) return {};
  const Result<std::string> machine_id = read_file("/etc/machine-id");
  const std::set<std::string> cards = addresses_of_cards();
  return {.machine = digest_text((machine_id ? *machine_id : "") + joined(cards, "")),
          .has_card = !cards.empty(),
          .boot = digest_text(*boot_id),
          .network = hex(static_cast<std::uint64_t>(network.st_ino))};
}

std::string MachineIdentity::encode() const {
  return machine.empty() ? "" : machine + "/" + boot + "/" + network;
}

bool MachineIdentity::covers(std::string_view encoded) const {
  if (machine.empty() || !encoded.starts_with(machine + "/")) return false;
  const bool is_same_boot = encoded.starts_with(machine + "/" + boot + "/");
  return is_same_boot ? encoded == encode() : has_card;
}

}  // namespace conclave::runner
