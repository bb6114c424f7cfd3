#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "conclave/registry/entries.h"

// Decides on which machine an instance, a candidate or a member runs. Drains, groups and keep_up
// all ask match(), so that they agree. Does no I/O.
namespace conclave::rollout {

struct Holder;

// What the record of an instance, a candidate or a member says about the place where it runs.
struct Location {
  std::string host{};  // The host in its address, in canonical form. Empty if it names no machine.
  registry::Origin origin{};  // Empty if etcd, release 0.5 or a person wrote the record.
  // True if the process runs on the host that wrote the record, whatever its address. This is true
  // for candidates and members, and for instances that are registered as local.
  bool is_writer = false;
  std::string host_name{};  // The writer's host name. Set it only if no address names the machine.
  // True if `is_writer` was inferred from a program or check that might monitor another host.
  bool may_be_watched = false;

  // Returns an empty location if `kv` is no instance.
  static Location of_instance(const registry::EntryName& name, const KeyValue& kv);
};

// What is known about the machine of one of a rollout's hosts.
struct LocatedHost {
  std::vector<std::string> hosts{};  // Its addresses and names, in canonical form.
  // See own_fingerprint(). If this is empty, as under --drain-host alone, only `hosts` count.
  std::string fingerprint{};
  // The network_in() of the host's containers, and names and addresses that other hosts may share.
  // A shared name matches only in records written by this host or its containers. The list also has
  // an elsewhere_mark() for each address that the host only monitors.
  std::vector<std::string> shared_names{};
  std::string host_name{};
  // True if `fingerprint` comes from a permit, so that the machine may have booted since.
  bool may_have_rebooted = false;
  // The address that an operator has named with --drain-host, beside --drain.
  std::string named_host{};

  // The first of `hosts` is `drain_host`, unless that is empty.
  static LocatedHost of(const std::string& drain_host, const std::vector<std::string>& aliases,
                        std::string fingerprint, std::vector<std::string> shared_names);
  static LocatedHost of_permit(const Holder& permit);
};

enum class Match : std::uint8_t {
  no,
  // Only the host name matches. This is used if no other member of the election or cluster matches.
  namesake,
  yes,
};

// Whether the process at `location` runs on `machine`. The first rule that applies decides:
//
// 1. An operator has named the address for this machine: yes.
// 2. The machine or one of its containers wrote the record, and not for another machine: yes.
// 3. Another machine wrote the record, and has that address on its own interfaces: no.
// 4. The address is one of the machine's: yes.
Match match(const LocatedHost& machine, const Location& location);

inline std::string elsewhere_mark(const std::string& host) {
  return "!" + host;
}

// Return the "INSTALLATION/" of a fingerprint, which survives a reboot, and its "/NETWORK".
std::string installation_in(const std::string& fingerprint);
std::string network_in(const std::string& fingerprint);
// Whether two fingerprints are of processes that share their network interfaces, as a container on
// the machine's own network does with the machine.
bool is_same_network(const std::string& fingerprint, const std::string& other);

// Whether `host` is an address that Docker, Podman or libvirt gives its bridge on every machine.
bool is_default_bridge_address(const std::string& host);

}  // namespace conclave::rollout
