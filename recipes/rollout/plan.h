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
// wait between waves (`soak`) and the time limit of an upgrade (`deadline`) are timed by leases in
// the store. So both can end a few seconds late, but never early. A host that runs Conclave 0.2.0
// refuses a plan that sets `keep_up`, `recheck` or `hosts`.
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

  // The version that each host has to install once. A plan without a version is a *standing* plan:
  // it admits the same host again on every request, and has no `waves`, `soak` or `canaries`.
  std::string version{};
  std::int64_t fleet = 0;  // The number of hosts. Percentages and completion depend on it.
  Share limit{1};          // How many hosts may upgrade at once.
  std::optional<Share> zone_limit{};  // How many hosts of one zone may upgrade at once.
  // The cumulative sizes of the waves. A wave starts when the earlier hosts have finished and
  // `soak` has passed. The second wave also waits until as many hosts have succeeded as the first
  // wave's size. A wave that covers the whole fleet admits every host, even those beyond `fleet`.
  std::vector<Share> waves{};
  // No other host starts until these hosts have succeeded or were skipped. The exception is a host
  // that a rollout has left drained: `conclave rollout run` lets it go first. Without `waves`, the
  // canaries are the first wave and all other hosts are the second.
  std::vector<std::string> canaries{};
  // How long to wait between the end of one wave and the start of the next.
  std::chrono::milliseconds soak{0};
  // The rollout stops at this many failures; 0 counts as 1. A failure of a canary or in the first
  // wave always stops the rollout.
  std::int64_t failure_budget = 1;
  // A host that holds its permit longer than this is overdue, and counts as a failure. A value of 0
  // means no limit.
  std::chrono::milliseconds deadline{0};
  bool release_overdue = false;  // If true, an overdue host loses its permit.
  // The maintenance windows in which hosts may start, as "[DAYS] HH:MM-HH:MM [ZONE]". Empty means
  // always. DAYS are the days on which the window opens: "Mon-Thu", "Sat,Sun", "second Tue", "last
  // Fri" or "daily". ZONE is a name such as "Europe/Berlin", or "local"; the default is UTC. A
  // window is open whenever the clocks of its zone show a time in its range.
  std::vector<std::string> windows{};
  // Days on which no host may start, as "2026-12-24[..2027-01-02] [ZONE]". Without a ZONE, the
  // dates are interpreted in the time zone of each maintenance window.
  std::vector<std::string> blackouts{};
  // The minimum number of instances of each service that must stay up. Instances on the requesting
  // host and on upgrading hosts count as down. That includes hosts in other rollouts, if the user
  // may read the prefix "+rollout/". A service does not delay a host on which none of its instances
  // is up, so that the host can be repaired. Every request must set `drain_host`.
  std::vector<KeepUp> keep_up{};
  // If true, each host of a wave must pass a second health check, once `soak` has passed, before
  // the next wave starts. A failed check is a failure of that wave. See RolloutRequest::rechecks.
  bool recheck = false;
  // If not empty, only these hosts are admitted, and their number replaces `fleet`. The ids and
  // zones may total 1.4 MB. The store returns the hosts sorted by id.
  std::vector<Host> hosts{};
  // By default, `conclave rollout run` delays a host's upgrade while the cluster, or an election in
  // which the host is a candidate, would become unavailable without the host. True turns that check
  // off. Rollout::acquire() never makes the check.
  bool ignore_groups = false;

  // Returns invalid_argument with a message that names the faulty setting. The Unix time `now_ms`
  // is needed to detect a window that never opens.
  Result<void> check(std::int64_t now_ms) const;
  // Returns how many hosts may have started by the end of each wave. Empty if there are no waves.
  std::vector<std::int64_t> wave_sizes() const;
  bool is_standing() const { return version.empty(); }

  friend bool operator==(const RolloutPlan&, const RolloutPlan&) = default;
};

}  // namespace conclave
