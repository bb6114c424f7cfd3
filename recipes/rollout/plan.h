#pragma once

#include <chrono>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/semaphore/limit.h"

namespace conclave {

// The settings of a rollout. They are kept in the store, so hosts need only the rollout's name.
//
// Caveats: each host checks maintenance windows against its own clock and time zone database. The
// store measures `soak` and `deadline` with leases, so both can end a few seconds late, but never
// early.
//
//   RolloutPlan plan{.version = "2026-12", .fleet = 40, .limit = {10, true},
//                    .waves = {{1}, {25, true}, {100, true}}, .soak = std::chrono::minutes(30),
//                    .windows = {"Mon-Thu 02:00-05:00 Europe/Berlin"}};
struct RolloutPlan {
  static constexpr std::int64_t kEverybody = std::numeric_limits<std::int64_t>::max();

  struct KeepUp {
    std::string service{};  // The name of a service in the registry.
    std::int64_t instances = 1;

    friend bool operator==(const KeepUp&, const KeepUp&) = default;
  };
  struct Host {
    std::string id{};
    std::string zone{};  // If not empty, this overrides RolloutRequest::zone.

    friend bool operator==(const Host&, const Host&) = default;
  };

  // The version that each host must install once. Leave it empty for a *standing* plan, in which a
  // host can get a permit any number of times. A standing plan has no waves, soak or canaries.
  std::string version{};
  std::int64_t fleet = 0;  // The number of hosts. Percentages and the rollout's outcome need it.
  Share limit{1};          // How many hosts may upgrade at once.
  std::optional<Share> zone_limit{};  // How many hosts of one zone may upgrade at once.
  // The sizes of the waves, as running totals. A wave starts when all earlier hosts have finished
  // and `soak` has passed. If the first wave has size N, the second also waits until N hosts have
  // succeeded. A wave that covers the whole fleet admits every host, even if `fleet` is too low.
  std::vector<Share> waves{};
  // These hosts upgrade first: the others wait until each canary has succeeded or was skipped.
  // Without `waves`, the canaries are the first wave and all other hosts are the second. Exception:
  // a rollout may have left a host drained (out of service). If the canaries cannot start without
  // the drained host, `conclave rollout run` upgrades it first.
  std::vector<std::string> canaries{};
  // How long to wait between the end of one wave and the start of the next.
  std::chrono::milliseconds soak{0};
  // The rollout stops after this many failures; 0 counts as 1. A single failure stops it if the
  // failed host is a canary or in the first wave.
  std::int64_t failure_budget = 1;
  // A host that holds its permit longer than this is overdue and counts as failed. 0 disables this.
  std::chrono::milliseconds deadline{0};
  bool release_overdue = false;  // If true, an overdue host loses its permit.
  // The maintenance windows in which hosts may start, as "[DAYS] HH:MM-HH:MM [ZONE]". If the list
  // is empty, hosts may start at any time. DAYS are the days on which the window opens: "Mon-Thu",
  // "Sat,Sun", "second Tue", "last Fri" or "daily". The times are wall-clock times in ZONE, which
  // is a name such as "Europe/Berlin", or "local". The default is UTC.
  std::vector<std::string> windows{};
  // Days on which no host may start, as "2026-12-24[..2027-01-02] [ZONE]". Without a ZONE, the
  // dates are interpreted in the time zone of each maintenance window.
  std::vector<std::string> blackouts{};
  // A host may start only if this many instances of each service would stay up. Instances on the
  // starting host and on upgrading hosts count as down. Upgrading hosts of other rollouts are
  // included if the user may read "+rollout/". If all of a host's instances of a service are
  // already down, the host does not wait for that service. Every request must set
  // RolloutRequest::drain_host.
  std::vector<KeepUp> keep_up{};
  // If true, the hosts of a wave must repeat their health check after `soak`, before the next wave
  // starts. A failed check counts as a failure in the host's wave. See RolloutRequest::rechecks.
  bool recheck = false;
  // If not empty, only these hosts get permits, and the size of the list replaces `fleet`. The ids
  // and zones may take up to 1.4 MB in total. When you read the plan back, the list is sorted.
  std::vector<Host> hosts{};
  // By default, `conclave rollout run` delays a host's upgrade if taking the host down would
  // endanger the store's cluster, an election or a service. Set this to turn that check off.
  // Rollout::acquire() never makes the check.
  bool ignore_groups = false;

  // Validates the plan. Fails with invalid_argument, and names the faulty setting. Pass the current
  // Unix time as `now_ms`, so that the call can detect a window that never opens.
  Result<void> check(std::int64_t now_ms) const;
  // Returns how many hosts may have started by the end of each wave. Empty if there are no waves.
  std::vector<std::int64_t> wave_sizes() const;
  bool is_standing() const { return version.empty(); }

  friend bool operator==(const RolloutPlan&, const RolloutPlan&) = default;
};

}  // namespace conclave
