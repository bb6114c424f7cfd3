#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/rollout/plan.h"

namespace conclave {

// The types in which a rollout reports its state. Times are milliseconds since 1970, by the clock
// of the machine that recorded them, and 0 means unset. Later releases may add enumerators.

// Why a host is not admitted.
enum class RolloutReason : std::uint8_t {
  // These refusals are final: waiting does not help.
  no_plan,
  not_standing,   // RolloutRequest::standing_only is set, but the plan has a version.
  other_machine,  // Another machine holds the permit of this id.
  done,           // The host has already installed this version.
  skipped,
  failed,  // The host has failed, and no operator has asked for a retry.
  aborted,
  // These refusals are temporary.
  stopped,  // Failures have stopped the rollout.
  paused,
  held,
  window_closed,
  canaries_first,
  wave_at_work,  // The wave is full, and some of its hosts are still upgrading.
  soaking,
  waves_over,  // The last wave is full, and is smaller than the fleet.
  full,
  zone_full,
  queued,      // Other hosts are ahead in the queue.
  rechecking,  // Hosts of the previous wave still have to pass their second health check.
  keep_up,     // Too few instances of a service would stay up.
  // These refusals are final too.
  not_listed,     // The host is not in the plan's list of hosts.
  no_drain_host,  // The plan has `keep_up`, but the request has no `drain_host`.
  // These refusals are temporary. The host is a member of the cluster or a candidate in an
  // election, and that group cannot afford to lose it now.
  group_busy,   // For example, another machine of the group holds a permit.
  group_short,  // Another machine of the group is unhealthy.
};
// Returns the enumerator's name, such as "window_closed".
std::string_view name_of(RolloutReason reason);

struct RolloutRefusal {
  RolloutReason reason = RolloutReason::no_plan;
  std::string text{};         // The reason as a message for display.
  std::int64_t until_ms = 0;  // When the maintenance window opens or RolloutPlan::soak ends.

  bool is_final() const {
    return reason <= RolloutReason::aborted || reason == RolloutReason::not_listed ||
           reason == RolloutReason::no_drain_host;
  }
  friend bool operator==(const RolloutRefusal&, const RolloutRefusal&) = default;
};

struct RolloutHost {
  enum class State : std::uint8_t {
    running,
    overdue,  // The host still holds its permit after the deadline.
    failed,
    waiting,  // The host is in the queue, or is waiting for a maintenance window.
    due,      // The host still has to upgrade, but is not requesting a permit now.
    skipped,
    done,
  };
  std::string id{};
  std::string zone{};
  State state = State::due;
  bool holds_permit = false;
  bool held = false;      // An operator has excluded the host with `hold`.
  std::string version{};  // The version of the host's permit, which may be from an earlier plan.
  std::string note{};     // Why the host has failed, is waiting, or was excluded or skipped.
  std::int64_t since_ms = 0;
  std::int64_t deadline_ms = 0;
  std::string address{};  // The address that the host gave in its request.
  // True if the host is in the plan's host list, but has not requested a permit for this version.
  bool never_asked = false;
  // True if the plan has `keep_up`, but no service has an instance at the `drain_host` of this
  // waiting or upgrading host. `keep_up` then never delays the host. `drain_host` may be mistyped.
  bool uncovered = false;
  // True if the host has upgraded, but has not reported its second health check by `deadline_ms`.
  // That time is the end of RolloutPlan::soak plus the plan's deadline (15 minutes if it has none).
  bool recheck_overdue = false;
  // The last activity that `conclave rollout run` reported for this host, if any; `note` has the
  // details. With a permit, it is "draining", "working", "rebooting", "checking" or "returning".
  // Without a permit, it is "postponed" or the name of a RolloutReason.
  std::string activity{};
  std::int64_t activity_since_ms = 0;
  // When the host first postponed its upgrade since its last success.
  std::int64_t postponed_since_ms = 0;
};
std::string_view name_of(RolloutHost::State state);

// A service of RolloutPlan::keep_up that cannot spare an instance, although no host has a permit.
struct RolloutShortage {
  std::string service{};
  // Describes each instance that receives no traffic: "web/web-3 is down", "web/web-4 is gone".
  std::vector<std::string> causes{};
  std::int64_t unregistered = 0;  // How many more instances must register before one can be spared.
  bool blocks = false;            // True if only this shortage keeps the rollout from continuing.
};

struct RolloutState {
  enum class Outcome : std::uint8_t {
    under_way,    // A plan without a version or a `fleet` size never completes by itself.
    succeeded,    // The whole fleet is done or skipped, and no known host still has to upgrade.
    some_failed,  // The whole fleet has finished, but some hosts have failed.
    stopped,
    aborted,
  };
  std::string name{};
  RolloutPlan plan{};
  // Increases with each operator command and each failure. Pass it as RolloutOrder::if_revision.
  std::int64_t revision = 0;
  std::int64_t started_ms = 0;
  Outcome outcome = Outcome::under_way;
  bool paused = false;        // An operator has paused the rollout, or the store was restored.
  std::int64_t failures = 0;  // The number of failures since the last `forgive`.
  int wave = 0;               // The current wave, counted from 1. It is 0 if the plan has no waves.
  std::int64_t done = 0;
  std::int64_t failed = 0;
  std::int64_t skipped = 0;
  std::int64_t running = 0;  // Includes overdue hosts, and hosts that install an earlier version.
  std::int64_t waiting = 0;
  // All reasons why a host that has not started yet would be refused now.
  std::vector<RolloutRefusal> obstacles{};
  // The estimated end, or 0 if unknown. It assumes that the remaining hosts keep requesting
  // permits, and take as long as the earlier hosts did.
  std::int64_t estimated_end_ms = 0;
  // All hosts that the store knows, sorted by state. Waiting hosts are sorted by how long they have
  // waited. A host outside the plan's host list appears only if it is excluded by `hold`, is
  // requesting or holding a permit, or still has to pass its second health check.
  std::vector<RolloutHost> hosts{};
  std::string local_zone{};  // The plan's time zone, as in RolloutTerms::local_zone.
  // How many instances are up for each entry of `plan.keep_up`. Empty unless the user has read
  // permission for all those services.
  std::vector<std::int64_t> instances_up{};
  // The hosts that may start despite `obstacles`: canaries, hosts that retry within their wave, and
  // waiting hosts that `keep_up` can spare. Empty if there are no obstacles.
  std::vector<std::string> admissible{};
  struct Warning {
    std::string host{};
    std::string text{};
    std::int64_t since_ms = 0;
  };
  // Each host's RolloutResult::warning, sorted by host.
  std::vector<Warning> warnings{};
  // Describes other hosts that might get a permit on request, as in "hosts in other zones".
  std::string also_admissible{};
  // The number of instances that are up, for each service of `keep_up` that the user may read.
  std::map<std::string, std::int64_t> instances_up_by_service{};
  std::optional<RolloutShortage> shortage{};
  struct Success {
    std::string host{};
    std::int64_t ended_ms = 0;
  };
  // The latest success of each host, newest first. Filled only if the plan has no version.
  std::vector<Success> successes{};
};
std::string_view name_of(RolloutState::Outcome outcome);

struct RolloutEvent {
  // The kinds for a host are "start", "success", "failure", "postponed" and "recheck" (its second
  // health check passed). The kinds for the rollout are "stop", "plan", and the commands "set",
  // "pause", "resume", "forgive", "hold", "unhold", "skip", "retry", "release", "abort", "delete"
  // and "retire". "gap" means that events are missing, because the store compacted or lost them.
  std::string kind{};
  std::string host{};
  std::string version{};
  std::string reason{};
  std::int64_t revision = 0;
};

}  // namespace conclave
