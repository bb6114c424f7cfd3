#pragma once

#include <string>
#include <string_view>
#include <vector>

// Says which host a process runs on; this_machine.h has the host's addresses. Records store the
// host in three forms, because they must notice different changes. None of these calls blocks.
//
//   own_fingerprint()    Do two running processes share a system?
//   MachineIdentity      Has an earlier process certainly run here, perhaps before a reboot?
//   own_installation()   Has the host been reinstalled?
namespace conclave {

std::string own_host_name();

// Returns "INSTALLATION/NETWORK", which instances, candidates and members publish.
//
// INSTALLATION is a digest of /etc/machine-id and of the host name without its domain. It survives
// a reboot, but clones of a virtual machine may share it. NETWORK is a digest of the kernel's boot
// id and of the network namespace. No two running systems share it, but it changes at each boot.
//
// Every user and every systemd sandbox of a host gets the same result. A container gets another
// one. The result is empty if /proc is hidden.
std::string own_fingerprint();
// Returns the "/NETWORK" of the process `pid`, or "" if this user may not inspect that process.
std::string network_fingerprint(const std::string& pid);

// Returns "HOST-CRC-NUMBER", with the checksum of /etc/machine-id. `number` is a random number that
// the host has saved. It identifies the host only if /etc/machine-id is blank.
std::string own_installation(std::string_view number);
// Returns the HOST of an own_installation(), or "" if the text has another form.
std::string_view host_of_installation(std::string_view installation);
// Whether two results of own_installation() name the same installation. Other texts must be equal.
bool is_same_host(std::string_view one, std::string_view other);

struct NetworkLink {
  std::string address{};  // six bytes
  bool is_card = false;   // a physical network card, which a container does not have
  // True if the address is derived from the IP address, as in containers, so it is not unique.
  bool is_derived = false;
};

// Identifies the host on which a process runs. A candidate stores this, so that its next process
// can tell whether the earlier process ran here, or may be alive on another host with the same
// name.
struct MachineIdentity {
  // A digest of /etc/machine-id and of the network cards' addresses, because copies of a virtual
  // machine often share that file.
  std::string machine{};
  // A digest of the kernel's boot id and of the network namespace.
  std::string boot{};
  // A digest of hardware addresses that are unique to one running system. If there are none, this
  // is empty, and the host is not recognized after a reboot.
  std::string addresses{};

  static MachineIdentity of(const std::string& machine_id, const std::string& boot,
                            const std::vector<NetworkLink>& links);
  static MachineIdentity of_this_process();
  // Returns "" if the system does not provide enough information.
  std::string encode() const;
  // Whether `encoded`, which another process got from encode(), identifies this same host.
  bool covers(std::string_view encoded) const;
};

}  // namespace conclave
