#pragma once

namespace os_upgrade {

// The names, limits and releases that all parts of the demo use.

inline constexpr int kRacks = 3;
inline constexpr int kHostsInRack = 3;
inline constexpr int kHosts = kRacks * kHostsInRack;
// The limits that the operator sets, and that the verdicts hold the hosts to.
inline constexpr int kAtOnce = 3;
inline constexpr int kAtOnceInRack = 1;
inline constexpr int kKeepUp = 6;
// The hosts that may have begun by the end of the first two waves.
inline constexpr int kFirstWave = 1;
inline constexpr int kSecondWave = 3;

inline constexpr char kRollout[] = "os-upgrade";
inline constexpr char kCanary[] = "host-1";

inline constexpr char kBadRelease[] = "8.1";
inline constexpr char kGoodRelease[] = "8.2";

// Each host has a key "fleet/RACK/HOST" with the release that it runs, or with kOutOfService while
// it upgrades.
inline constexpr char kFleet[] = "fleet/";
inline constexpr char kOutOfService[] = "out of service";

}  // namespace os_upgrade
