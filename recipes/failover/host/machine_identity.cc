#include "conclave/failover/host/machine_identity.h"

#include <algorithm>
#include <cstring>
#include <filesystem>
#include <memory>
#include <set>
#include <system_error>

#include <ifaddrs.h>
#include <net/ethernet.h>
#include <net/if_arp.h>
#include <netinet/ether.h>
#include <netinet/in.h>
#include <netpacket/packet.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "conclave/base/bytes.h"
#include "conclave/base/digest.h"
#include "conclave/base/os/file.h"
#include "conclave/base/text/display.h"

namespace conclave::election {
namespace {

// Whether the interface `name` is a physical network card. Its address is compared too, because
// /sys may show the interfaces of another network namespace.
bool is_card(const char* name, const std::string& address) {
  const std::filesystem::path folder = std::filesystem::path("/sys/class/net") / name;
  const Result<std::string> text = read_file(folder / "address");
  ether_addr shown{};
  std::error_code ignored;
  return text && ::ether_aton_r(text->c_str(), &shown) != nullptr &&
         std::memcmp(&shown, address.data(), ETH_ALEN) == 0 &&
         std::filesystem::exists(folder / "device", ignored);
}

std::vector<NetworkLink> network_links() {
  ifaddrs* first = nullptr;
  if (::getifaddrs(&first) != 0) return {};
  const std::unique_ptr<ifaddrs, decltype(&::freeifaddrs)> owner(first, &::freeifaddrs);
  std::vector<NetworkLink> links;
  std::vector<std::string> ip_addresses;
  for (const ifaddrs* each = first; each != nullptr; each = each->ifa_next) {
    const int family = each->ifa_addr != nullptr ? each->ifa_addr->sa_family : AF_UNSPEC;
    if (family == AF_INET) {
      const in_addr& ip = reinterpret_cast<const sockaddr_in*>(each->ifa_addr)->sin_addr;
      ip_addresses.emplace_back(reinterpret_cast<const char*>(&ip), sizeof(ip));
    }
    if (family != AF_PACKET) continue;
    const auto* const link = reinterpret_cast<const sockaddr_ll*>(each->ifa_addr);
    if (link->sll_hatype != ARPHRD_ETHER) continue;
    const std::string address(reinterpret_cast<const char*>(link->sll_addr), ETH_ALEN);
    if (address == std::string(ETH_ALEN, '\0')) continue;
    links.push_back({.address = address, .is_card = is_card(each->ifa_name, address)});
  }
  for (NetworkLink& link : links) {
    link.is_derived = std::ranges::any_of(
        ip_addresses, [&](const std::string& ip) { return link.address.ends_with(ip); });
  }
  return links;
}

// The machine id and the boot id should not leave the machine, so only digests are stored.
std::string digest_text(const std::string& text) {
  return hex(digest_of("conclave elect\n" + text));
}

}  // namespace

MachineIdentity MachineIdentity::of(const std::string& machine_id, const std::string& boot,
                                    const std::vector<NetworkLink>& links) {
  std::set<std::string> cards;
  std::set<std::string> own;
  for (const NetworkLink& link : links) {
    if (link.is_card) cards.insert(link.address);
    if (!link.is_derived) own.insert(link.address);
  }
  // Prefer the addresses of physical cards, because virtual interfaces come and go. Without a card,
  // use the virtual interfaces, but only if /etc/machine-id exists. Most containers have neither a
  // card nor that file, so their `addresses` stays empty.
  if (!cards.empty() || machine_id.empty()) own = cards;
  return {.machine = digest_text(machine_id + joined(cards, "")),
          .boot = digest_text(boot),
          .addresses = own.empty() ? "" : digest_text(joined(own, ""))};
}

MachineIdentity MachineIdentity::of_this_process() {
  const Result<std::string> boot_id = read_file("/proc/sys/kernel/random/boot_id");
  struct stat network {};
  if (!boot_id || boot_id->empty() || ::stat("/proc/self/ns/net", &network) != 0) return {};
  const Result<std::string> machine_id = read_file("/etc/machine-id");
  return of(machine_id ? *machine_id : "", *boot_id + std::to_string(network.st_ino),
            network_links());
}

std::string MachineIdentity::encode() const {
  return machine.empty() ? "" : machine + "/" + boot + "/" + addresses;
}

bool MachineIdentity::covers(std::string_view encoded) const {
  if (machine.empty() || !encoded.starts_with(machine + "/")) return false;
  return encoded.starts_with(machine + "/" + boot + "/") ||
         (!addresses.empty() && encoded.ends_with("/" + addresses));
}

}  // namespace conclave::election
