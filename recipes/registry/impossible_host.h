#pragma once

#include <string_view>

namespace conclave::registry {

// Release 0.1 accepts a "%" in an instance's address, which no host name has. Some gateways and
// resolvers refuse all instances for one such address, so the bridges leave it out.
inline bool has_impossible_host(std::string_view address) {
  return address.find('%') != std::string_view::npos;
}

}  // namespace conclave::registry
