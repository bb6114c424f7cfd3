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

// What an operator asks of a rollout. The store has it, so hosts need only the rollout's name.
//
// Caveats: windows go by the wall clock and the tzdata of the host that asks. The store measures
// soaks and deadlines, so they can end a few seconds late, but never early. Hosts of release 0.2.0
// refuse a plan with `keep_up`, `recheck` or `hosts`.
//
//   RolloutPlan plan{.version = "2026-12", .fleet = 40, .limit = {10, true},
//                    .waves = {{1}, {25, true}, {100, true}}, .soak = std::chrono::minutes(30),
//                    .windows = {"Mon-Thu 02:00-05:00 Europe/Berlin"}};
struct RolloutPlan {
  static constexpr std::int64_t kEverybody = std::numeric_limits<std::int64_t>::max();

  struct KeepUp {
    std::string service{};  // of the registry
    std::int64_t instances = 1;

    friend bool operator==(const KeepUp&, const KeepUp&) = default;
  };
  struct Host {
    std::string id{};
    std::string zone{};  // replaces RolloutRequest::zone, unless it is empty

    friend bool operator==(const Host&, const Host&) = default;
  };

  // Each host runs until it has succeeded once. Empty: the plan is standing, each request is a new
  // run, and there are no waves, soak or canaries.
  std::string version{};
  std::int64_t fleet = 0;             // the number of hosts, for percentages and for the end
  Share limit{1};                     // hosts at once
  std::optional<Share> zone_limit{};  // the same in one zone
  // The hosts that may have begun in all. A wave opens when the hosts before it have ended and
  // `soak` has passed. The second opens only after as many successes as the first has places.
  // A wave of the whole fleet lets in everybody, also hosts beyond `fleet`.
  std::vector<Share> waves{};
  // Nobody else begins until these have succeeded or are skipped. Without `waves` they are the
  // first wave, and everybody else is the second.
  std::vector<std::string> canaries{};
  std::chrono::milliseconds soak{0};
  // The failure that stops the rollout: 2 means the second; 0 and 1 the first. A failure of a
  // canary or in the first wave always does.
  std::int64_t failure_budget = 1;
  // A host that holds its permit for longer is overdue, which counts as a failure. 0: never.
  std::chrono::milliseconds deadline{0};
  bool release_overdue = false;  // an overdue host loses its permit
  // "[DAYS] HH:MM-HH:MM [ZONE]". DAYS: "Mon-Thu", "Sat,Sun", "second Tue", "last Fri", "daily";
  // they name the day on which the window opens. ZONE: "Europe/Berlin", "local"; UTC if there is
  // none. A window is open whenever the zone's clocks show a time in it. None: always open.
  std::vector<std::string> windows{};
  // "2026-12-24[..2027-01-02] [ZONE]": days on which no window is open. Without a ZONE they are
  // days of each window's zone.
  std::vector<std::string> blackouts{};
  // A host is admitted only if this many instances of each service are up on machines other than
  // its own and those that hold a permit. A host with no instance of a service up is exempt from
  // that service's rule, so that it can be repaired. Every request needs a `drain_host`. Permits of
  // other rollouts do not count, so two rollouts that run at once can leave fewer instances.
  std::vector<KeepUp> keep_up{};
  // The next wave opens only when each host of the last one has passed its check again after the
  // soak; see RolloutRequest::rechecks. A failed check counts as a failure of that wave.
  bool recheck = false;
  // If there are any, only these hosts are admitted, and their number replaces `fleet`. The ids and
  // zones may have 1.4 MB together. The store returns them sorted by id.
  std::vector<Host> hosts{};
  // `conclave rollout run` waits until the cluster and the host's elections can spare the host.
  // This turns that off. Rollout::acquire() does not look at those groups in any case.
  bool ignore_groups = false;

  // invalid_argument, naming what is wrong. `now_ms`, since 1970, is for windows that never open.
  Result<void> check(std::int64_t now_ms) const;
  // The hosts that may have begun by the end of each wave. Empty: there are no waves.
  std::vector<std::int64_t> wave_sizes() const;
  bool is_standing() const { return version.empty(); }

  friend bool operator==(const RolloutPlan&, const RolloutPlan&) = default;
};

}  // namespace conclave
