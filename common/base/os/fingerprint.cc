#include "conclave/base/os/fingerprint.h"

#include <array>

#include <sys/stat.h>
#include <unistd.h>

#include "conclave/base/bytes.h"
#include "conclave/base/digest.h"
#include "conclave/base/os/file.h"
#include "conclave/base/text/address_spelling.h"

namespace conclave {

std::string network_fingerprint(const std::string& pid) {
  const Result<std::string> boot_id = read_file("/proc/sys/kernel/random/boot_id");
  struct stat network {};
  if (!boot_id || ::stat(("/proc/" + pid + "/ns/net").c_str(), &network) != 0) return "";
  return "/" + hex(digest_of(*boot_id + std::to_string(network.st_ino)));
}

std::string own_fingerprint() {
  const std::string network = network_fingerprint("self");
  std::array<char, 256> buffer{};
  if (network.empty() || ::gethostname(buffer.data(), buffer.size() - 1) != 0) return "";
  const std::string name = normalized_host(buffer.data());
  const Result<std::string> machine_id = read_file("/etc/machine-id");
  // The two ids should not leave the machine, so only their digests are published.
  return hex(digest_of((machine_id ? *machine_id : "") + name.substr(0, name.find('.')))) + network;
}

}  // namespace conclave
