#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "conclave/base/result.h"

namespace conclave::runner {

// Whether `host`, an IP address or a name in its canonical form, is known not to be this machine.
// It may block for as long as the name servers take, and is false if they do not answer.
bool is_foreign_host(const std::string& host);

// The IP addresses of this machine, except loopback and link-local ones. It does not block.
std::vector<std::string> own_addresses();
// The addresses under which others may know this machine, and then its names, all in their
// canonical form. The first is the most likely one. It may block in the same way.
std::vector<std::string> own_hosts();
// `host`, and the addresses that it stands for. It may block in the same way.
std::vector<std::string> with_addresses(const std::string& host);
// The same, but it fails with `io` if no name server answers.
Result<std::vector<std::string>> look_up_addresses(const std::string& host);

// The addresses of this machine's Docker, Podman and libvirt bridges, if they are the defaults that
// other machines have too. own_hosts() leaves them out. It does not block.
std::vector<std::string> default_bridge_addresses();
// Returns rollout::LocalFacts::containers. A container is any other network namespace that has a
// descendant of one of this machine's processes. It reads /proc, and does not block.
std::vector<std::string> own_containers();
// The rollouts of this namespace whose commands have started this process, even through sudo, which
// clears the environment. It reads /proc, and does not block.
std::set<std::string> enclosing_rollouts(const std::string& key_namespace);
// The TCP ports that listen on this machine, other than on a loopback address. It does not block.
std::set<std::uint16_t> listening_ports();

}  // namespace conclave::runner
