#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace conclave::election {

struct NetworkLink {
  std::string address{};  // six bytes
  bool is_card = false;   // a physical network card, which a container does not have
  // True if the address is derived from the IP address, as in containers, so it is not unique.
  bool is_derived = false;
};

// Identifies the machine on which a process runs. A candidate stores this, so that its next process
// can tell whether the earlier one ran here, or may be alive on another machine with the same name.
struct MachineIdentity {
  // A digest of /etc/machine-id and of the network cards' addresses, because copies of a virtual
  // machine often share that file.
  std::string machine{};
  // A digest of the kernel's boot id and of the network namespace.
  std::string boot{};
  // A digest of hardware addresses that are unique to one running system. If there are none, this
  // is empty, and the machine is not recognized after a reboot.
  std::string addresses{};

  static MachineIdentity of(const std::string& machine_id, const std::string& boot,
                            const std::vector<NetworkLink>& links);
  static MachineIdentity of_this_process();
  // Returns "" if the system does not provide enough information.
  std::string encode() const;
  // Whether `encoded`, which another process got from encode(), identifies this same machine.
  bool covers(std::string_view encoded) const;
};

}  // namespace conclave::election
