#pragma once

#include <string>
#include <vector>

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

}  // namespace conclave::runner
