#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "conclave/base/result.h"

namespace conclave::runner {

// Returns true if `host`, an IP address or a canonical name, is known to be another host. It may
// block on a DNS lookup, and returns false if the name servers do not respond.
bool is_foreign_host(const std::string& host);

// Returns this host's IP addresses, except loopback and link-local ones. It does not block.
std::vector<std::string> own_addresses();
// Returns the addresses and then the names by which others may know this host, in canonical
// form. The most likely one comes first. It may block on a DNS lookup.
std::vector<std::string> own_hosts();
// Returns `host`, followed by the addresses that it resolves to. It may block on a DNS lookup.
std::vector<std::string> with_addresses(const std::string& host);
// Like with_addresses(), but fails with `io` if no name server responds.
Result<std::vector<std::string>> look_up_addresses(const std::string& host);

// Returns the addresses of this host's Docker, Podman and libvirt bridges that are defaults, and
// so are the same on other hosts. own_hosts() omits these addresses. It does not block.
std::vector<std::string> default_bridge_addresses();
// Returns the addresses and network fingerprints of this host's containers. It does not block. A
// container is any other network namespace in which a descendant of a local process runs.
std::vector<std::string> own_containers();
// Returns the rollouts in `key_namespace` whose commands started this process. It inspects the
// ancestors in /proc, so it works even through sudo, which clears the environment. It never blocks.
std::set<std::string> enclosing_rollouts(const std::string& key_namespace);
// Returns the TCP ports on which this host listens, except on loopback. It does not block.
std::set<std::uint16_t> listening_ports();

}  // namespace conclave::runner
