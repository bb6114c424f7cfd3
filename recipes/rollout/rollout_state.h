#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/rollout/plan.h"

namespace conclave {

// These types describe a rollout's state. Times are Unix times in milliseconds, taken from the
// clock of the machine that recorded them; 0 means unset. Later releases may add enumerators.

// The reasons why a host does not get a permit.
enum class RolloutReason : std::uint8_t {
  // These refusals are final: waiting does not help.
  no_plan,
  not_standing,  // The request set `standing_only`, but the plan has a version.
  other_host,    // Another machine with the same host id holds the permit.
  done,          // The host has already installed this version.
  skipped,
  failed,  // The host has failed, and no operator has asked for a retry.
  aborted,
  // These refusals are temporary.
  stopped,
  paused,
  held,
  window_closed,
  canaries_first,
  wave_at_work,  // All hosts of the current wave have started, and some are still upgrading.
  soaking,
  waves_over,  // The last wave is full, and the plan's waves do not cover the whole fleet.
  full,
  zone_full,
  queued,
  rechecking,  // Hosts of the previous wave still have to pass their second health check.
  keep_up,     // Too few instances of a service would stay up.
  // These refusals are final too.
  not_listed,     // The host is not in the plan's list of hosts.
  no_drain_host,  // The request lacks the address needed to find the host's service instances.
  // These refusals are temporary. The host belongs to a group that needs it to stay up for now. A
  // group is the cluster's members, an election's candidates or a service's instances.
  group_busy,   // The group is busy, for example because another of its machines has a permit.
  group_short,  // Another machine of the group is unhealthy.
};
std::string_view name_of(RolloutReason reason);

namespace rollout {

enum class RefusalKind : std::uint8_t {
  settled,  // Final: the reason is visible in the store, so the host need not report it.
  misfit,   // Final: the request does not fit the plan.
  halt,     // Temporary: the rollout, or this host, is blocked for now.
  turn,     // Temporary: other hosts go first.
  group,    // Temporary: the cluster, an election or a service needs this machine to stay up.
};

constexpr RefusalKind kind_of(RolloutReason reason) {
  using enum RolloutReason;
  switch (reason) {
    case no_plan:
    case not_standing:
    case other_host:
    case done:
    case skipped:
    case failed:
    case aborted:
      return RefusalKind::settled;
    case not_listed:
    case no_drain_host:
      return RefusalKind::misfit;
    case stopped:
    case paused:
    case held:
    case window_closed:
      return RefusalKind::halt;
    case canaries_first:
    case wave_at_work:
    case soaking:
    case waves_over:
    case full:
    case zone_full:
    case queued:
    case rechecking:
    case keep_up:
      return RefusalKind::turn;
    case group_busy:
    case group_short:
      return RefusalKind::group;
  }
  return RefusalKind::halt;
}

}  // namespace rollout

struct RolloutRefusal {
  RolloutReason reason = RolloutReason::no_plan;
  std::string text{};
  std::int64_t until_ms = 0;  // For window_closed and soaking: when the wait will end, if known.

  bool is_final() const {
    const rollout::RefusalKind kind = rollout::kind_of(reason);
    return kind == rollout::RefusalKind::settled || kind == rollout::RefusalKind::misfit;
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
  // True if the host has not requested a permit for this version, but is in the plan's host list.
  // Without a list, a host of an earlier version counts while the fleet is incomplete.
  bool never_asked = false;
  // True if the plan sets `keep_up`, but no instance is registered at this host's `drain_host`.
  // Check that address for typos, because `keep_up` cannot protect instances that it does not find.
  // Set only for hosts that are waiting or upgrading.
  bool uncovered = false;
  // True if the host has upgraded, but has not repeated its health check by `deadline_ms`. The time
  // allowed is RolloutPlan::deadline (15 minutes if unset), counted from the end of the soak.
  bool recheck_overdue = false;
  // The last activity that `conclave rollout run` reported for this host, if any; `note` has the
  // details. With a permit, it is "draining", "working", "rebooting", "checking" or "returning".
  // Without a permit, it is "postponed" or the name of a RolloutReason.
  std::string activity{};
  std::int64_t activity_since_ms = 0;
  // When the host first postponed its upgrade. The host's next success resets this time.
  std::int64_t postponed_since_ms = 0;
  // Applies if `activity` names a RolloutReason. True if that reason still blocks the host. False
  // if it blocked the host's last request, but may no longer apply.
  bool is_reason_current = false;
  // If the host should run regularly (`conclave rollout run --every`) but has not run for two
  // intervals, this is the time of its last run. Otherwise it is 0.
  std::int64_t silent_since_ms = 0;
  std::string output{};  // If the host has failed, the end of RolloutResult::output, as UTF-8.
};
std::string_view name_of(RolloutHost::State state);

// A service in RolloutPlan::keep_up that has no instance to spare, although no host is upgrading.
struct RolloutShortage {
  std::string service{};
  // Describes each instance that receives no traffic: "web/web-3 is down", "web/web-4 is gone".
  std::vector<std::string> causes{};
  std::int64_t unregistered = 0;  // How many more instances must register before a host can start.
  bool blocks = false;            // True if only this shortage keeps the rollout from continuing.
};

struct RolloutState {
  enum class Outcome : std::uint8_t {
    under_way,    // Not finished. A plan that lacks a version or fleet size never ends by itself.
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
  std::int64_t failures = 0;  // The number of host failures since an operator last cleared them.
  int wave = 0;               // The current wave, counted from 1. It is 0 if the plan has no waves.
  std::int64_t done = 0;
  std::int64_t failed = 0;
  std::int64_t skipped = 0;
  std::int64_t running = 0;  // Includes overdue hosts, and hosts that install an earlier version.
  std::int64_t waiting = 0;
  // The reasons why new hosts cannot start now, such as a pause or a closed maintenance window.
  std::vector<RolloutRefusal> obstacles{};
  // When the rollout will probably end, or 0 if unknown. The estimate assumes that the remaining
  // hosts keep requesting permits, and take as long as the earlier hosts did.
  std::int64_t estimated_end_ms = 0;
  // All hosts that the store knows, sorted by state. Waiting hosts are sorted by how long they have
  // waited. If the plan has a host list, other hosts appear only while they are on hold, want or
  // hold a permit, or still have to pass their second health check.
  std::vector<RolloutHost> hosts{};
  std::string local_zone{};  // The time zone of the machine that set the plan's schedule.
  // How many instances are up for each service in `plan.keep_up`, in the same order. Empty unless
  // the user has read permission for all those services.
  std::vector<std::int64_t> instances_up{};
  // The hosts that can start despite `obstacles`. Examples are canaries, hosts that are retrying,
  // and hosts whose upgrade would leave enough service instances up. Empty if `obstacles` is empty.
  std::vector<std::string> admissible{};
  struct Warning {
    std::string host{};
    std::string text{};
    std::int64_t since_ms = 0;
  };
  // The warnings that hosts reported with their successful upgrades, sorted by host.
  std::vector<Warning> warnings{};
  // Describes hosts not in `admissible` that might also start, for example "hosts in other zones".
  std::string also_admissible{};
  // How many instances are up, for each service in `plan.keep_up` that the user can read.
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
