#pragma once

#include <string>

namespace conclave {

// Identifies the system on which this process runs, as "INSTALLATION/NETWORK". Instances,
// candidates and members publish it, so that a rollout need not guess their machine from an
// address.
//
// INSTALLATION is a digest of /etc/machine-id and of the host name without its domain. It survives
// a reboot, but clones of a virtual machine may share it. NETWORK is a digest of the kernel's boot
// id and of the network namespace. No two running systems share it, but it changes at each boot.
//
// Every user and every systemd sandbox of a machine gets the same result. A container gets another
// one. The result is empty if /proc is hidden. Does not block.
std::string own_fingerprint();
// Returns the "/NETWORK" of the process `pid`, or "" if this user may not inspect that process.
std::string network_fingerprint(const std::string& pid);

}  // namespace conclave
