#pragma once

#include <string>
#include <string_view>

#include "conclave/cli/verbs/context.h"
#include "conclave/registry/impossible_host.h"
#include "conclave/registry/instance.h"

namespace conclave::cli {

// Says on stderr if clients will hardly reach an instance at `address`, which must be valid. A
// wildcard is no error: it works where all clients run on the same machine.
inline void warn_of_unreachable(const std::string& address) {
  std::string host = parse_host_port(address).value().host;
  if (registry::has_impossible_host(address)) {
    say(address + " has a \"%\", which no host name has: gateways will send it nothing");
  }
  // 0.0.0.0, and [::] in all its spellings.
  constexpr std::string_view kMapped = "::ffff:";
  if (host.starts_with(kMapped)) host.erase(0, kMapped.size());
  if (host.find_first_not_of("0.:") != std::string::npos) return;
  say(address + " is an address to listen on: each client will connect to its own machine. " +
      "Announce the one at which they reach this process");
}

}  // namespace conclave::cli
