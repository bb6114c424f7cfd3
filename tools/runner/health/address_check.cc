#include "conclave/runner/health/address_check.h"

#include <cerrno>
#include <fstream>
#include <system_error>

#include "conclave/registry/instance.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/runner/health/probe_connection.h"

namespace conclave::runner {
namespace {

constexpr int kTimeoutsUntilUnchecked = 3;

// The state 07 is that of a server's socket, which has no peer. A socket on loopback, such as that
// of a local resolver, can serve only an instance on loopback.
bool is_bound_for_udp(const HostPort& at) {
  const bool is_loopback =
      at.host.starts_with("127.") || at.host == "::1" || at.host == "localhost";
  for (const char* path : {"/proc/self/net/udp", "/proc/self/net/udp6"}) {
    std::ifstream file(path);
    for (std::string slot, local, remote, state, rest;
         std::getline(file >> slot >> local >> remote >> state, rest);) {
      if (state != "07" || std::stoul(local.substr(local.find(':') + 1), {}, 16) != at.port)
        continue;
      // The file has each four bytes of an address in reverse order.
      const bool is_on_loopback =
          local.find("7F:") == 6 || local.starts_with("00000000000000000000000001000000");
      if (is_loopback || !is_on_loopback) return true;
    }
  }
  return false;
}

}  // namespace

Result<CheckRun> prepare_address_check(const std::string& address, Duration timeout) {
  const HostPort at = parse_host_port(address).value();
  const Result<Probe> probe = Probe::make({.host = at.host, .port = at.port});
  if (!probe) return probe.error();
  return CheckRun([=, timeouts = 0, is_reachable = false](const std::stop_token& stop, const auto&,
                                                          HookReport&) mutable -> Result<void> {
    const Result<void> connected = probe->run(timeout, stop);
    if (connected) is_reachable = true;
    if (connected || stop.stop_requested() || is_bound_for_udp(at)) return {};
    const std::string& why = connected.error().message;
    const bool is_silent = why == kNoConnectionInTime && !is_reachable;
    if (timeouts < kTimeoutsUntilUnchecked) {
      // Other errors, such as that of a network that is not up yet, prove nothing.
      if (why == std::generic_category().message(ECONNREFUSED)) is_reachable = true;
      timeouts = is_silent ? timeouts + 1 : 0;
      if (timeouts == kTimeoutsUntilUnchecked)
        remark(address + " does not answer this machine, so it is unchecked; give a --check");
    }
    if (is_silent && timeouts == kTimeoutsUntilUnchecked) return {};
    return Error{Errc::io, address + ": " + why + " (--check replaces this check; --check true " +
                               "turns it off)"};
  });
}

}  // namespace conclave::runner
