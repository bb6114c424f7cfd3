#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace conclave {

// One address can be written in several ways, such as "[::1]" and "[0:0:0:0:0:0:0:1]". Compare the
// results of these functions instead of the texts. Names are not resolved.

// A host without brackets, in lower case. An IPv6 address gets its shortest form.
std::string normalized_host(std::string_view host);
// Like normalized_host(), for a URL, an origin or HOST:PORT, where IPv6 addresses have brackets.
std::string normalized_address(std::string_view address);
// Whether the lists name the same addresses, in any order and spelling.
bool are_same_addresses(const std::vector<std::string>& some,
                        const std::vector<std::string>& others);

}  // namespace conclave
