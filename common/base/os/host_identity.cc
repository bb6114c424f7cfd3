#include "conclave/base/os/host_identity.h"

#include <algorithm>
#include <array>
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
#include <unistd.h>

#include "conclave/base/bytes.h"
#include "conclave/base/crc32c.h"
#include "conclave/base/digest.h"
#include "conclave/base/os/file.h"
#include "conclave/base/text/address_spelling.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/numbers.h"

namespace conclave {
namespace {

// The machine id and the boot id should not leave the host, so only digests are stored.
std::string read_machine_id() {
  return read_file("/etc/machine-id").value_or("");
}

// Names the running kernel and the network namespace of a process. Empty if /proc does not tell.
std::string boot_of_process(const std::string& pid) {
  const std::string boot_id = read_file("/proc/sys/kernel/random/boot_id").value_or("");
  struct stat network {};
  if (boot_id.empty() || ::stat(("/proc/" + pid + "/ns/net").c_str(), &network) != 0) return "";
  return boot_id + std::to_string(network.st_ino);
}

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

std::string digest_text(const std::string& text) {
  return hex(digest_of("conclave elect\n" + text));
}

// Returns the "-CRC-NUMBER" of an own_installation(), or "" if the text has another form.
std::string_view suffix_of_installation(std::string_view text) {
  constexpr std::size_t kSuffixMin = 16;
  const std::size_t last = text.rfind('-');
  if (last == std::string_view::npos || last == 0) return {};
  const std::size_t before = text.rfind('-', last - 1);
  if (before == std::string_view::npos) return {};
  const std::string_view suffix = text.substr(before);
  const bool is_hexadecimal = suffix.find_first_not_of("-0123456789abcdef") == suffix.npos;
  // A caller may name its host by a UUID, which ends in groups of 4 and 12 hexadecimal digits. The
  // groups are not a checksum, and two hosts can share them. So compare the whole UUID.
  const bool is_uuid = last - before == 5 && text.size() - last == 13;
  return is_hexadecimal && suffix.size() >= kSuffixMin && !is_uuid ? suffix : "";
}

// Returns the part that stays the same until the operating system is reinstalled.
std::string_view lasting_part(std::string_view installation) {
  const std::string_view suffix = suffix_of_installation(installation);
  if (suffix.empty()) return installation;
  const std::string_view checksum = suffix.substr(1, suffix.rfind('-') - 1);
  const auto crc = leading_integer<std::uint32_t>(checksum, 16);
  const bool is_blank =
      crc == crc32c("") || crc == crc32c("\n") || crc == crc32c("uninitialized\n");
  return is_blank ? suffix : checksum;
}

}  // namespace

std::string own_host_name() {
  std::array<char, 256> name{};
  return ::gethostname(name.data(), name.size() - 1) == 0 ? name.data() : "";
}

std::string network_fingerprint(const std::string& pid) {
  const std::string boot = boot_of_process(pid);
  return boot.empty() ? "" : "/" + hex(digest_of(boot));
}

std::string own_fingerprint() {
  const std::string network = network_fingerprint("self");
  const std::string name = normalized_host(own_host_name());
  if (network.empty()) return "";
  return hex(digest_of(read_machine_id() + name.substr(0, name.find('.')))) + network;
}

std::string own_installation(std::string_view number) {
  return own_host_name() + "-" + hex(crc32c(read_machine_id())) + "-" + std::string(number);
}

std::string_view host_of_installation(std::string_view installation) {
  const std::string_view suffix = suffix_of_installation(installation);
  return suffix.empty() ? "" : installation.substr(0, installation.size() - suffix.size());
}

bool is_same_host(std::string_view one, std::string_view other) {
  return lasting_part(one) == lasting_part(other);
}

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
  const std::string boot = boot_of_process("self");
  return boot.empty() ? MachineIdentity() : of(read_machine_id(), boot, network_links());
}

std::string MachineIdentity::encode() const {
  return machine.empty() ? "" : machine + "/" + boot + "/" + addresses;
}

bool MachineIdentity::covers(std::string_view encoded) const {
  if (machine.empty() || !encoded.starts_with(machine + "/")) return false;
  return encoded.starts_with(machine + "/" + boot + "/") ||
         (!addresses.empty() && encoded.ends_with("/" + addresses));
}

}  // namespace conclave
