#pragma once

#include <string>

namespace os_upgrade {

// The names, limits and releases that all parts of the demo use. The operator's plan in
// operator.cc says the same.

inline constexpr int kRacks = 6;
inline constexpr int kHostsInRack = 10;
inline constexpr int kHosts = kRacks * kHostsInRack;
// The limits that the operator sets, and that the witness holds the hosts to: 10 % of the fleet,
// and one host in each rack.
inline constexpr int kAtOnce = 6;
inline constexpr int kAtOnceInRack = 1;
// The hosts that may have begun by the end of the first two waves.
inline constexpr int kFirstWave = 1;
inline constexpr int kSecondWave = 15;

inline constexpr char kRollout[] = "os-upgrade";
inline constexpr char kCanary[] = "host-01";

inline constexpr char kOldRelease[] = "8.0";
inline constexpr char kBadRelease[] = "8.1";
inline constexpr char kGoodRelease[] = "8.2";

// Each host has a key "fleet/RACK/HOST" with the release that it runs, or with kOutOfService while
// it does not serve.
inline constexpr char kFleet[] = "fleet/";
inline constexpr char kOutOfService[] = "out of service";

}  // namespace os_upgrade
