#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace conclave::election {

// A network link with an Ethernet address.
struct NetworkLink {
  std::string address{};  // six bytes
  bool is_card = false;   // a container has none
  // Container engines make the address from the IP address, so it is the same on many hosts.
  bool is_derived = false;
};

// Where a process runs. A candidate stores this, so that its next process can tell whether the
// earlier one ran here, or may be alive on another machine with the same host name.
struct MachineIdentity {
  // A digest of /etc/machine-id and of the network cards' addresses, because copies of a virtual
  // machine often share that file.
  std::string machine{};
  // A digest of the kernel's boot and the network namespace. A RunningMark is seen within these.
  std::string boot{};
  // A digest of addresses that only one running system can have. Empty: it has none, so the machine
  // is not recognized after a reboot.
  std::string addresses{};

  static MachineIdentity of(const std::string& machine_id, const std::string& boot,
                            const std::vector<NetworkLink>& links);
  static MachineIdentity of_this_process();
  // Empty if the system does not tell enough.
  std::string encode() const;
  // Whether a process that has stored `encoded` has either ended, or has a RunningMark here.
  bool covers(std::string_view encoded) const;
};

}  // namespace conclave::election
