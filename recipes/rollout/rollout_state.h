#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/rollout/plan.h"

namespace conclave {

// What a rollout tells of itself. Plain values. Times are milliseconds since 1970, by the clock of
// the machine that noted them; 0: none. Later releases may add enumerators.

// Why a host is not admitted.
enum class RolloutReason : std::uint8_t {
  // Waiting does not help against these.
  no_plan,
  not_standing,   // the request is for standing plans only, and this one has a version
  other_machine,  // another machine holds the permit of this id
  done,           // the host has this version
  skipped,
  failed,  // the host has failed, and an operator has not asked for a retry
  aborted,
  // These pass.
  stopped,  // by failures
  paused,
  held,
  window_closed,
  canaries_first,
  wave_at_work,  // the wave is full, and some of its hosts have not ended
  soaking,
  waves_over,  // the last wave is smaller than the fleet
  full,
  zone_full,
  queued,      // others wait, and come first
  rechecking,  // hosts of the last wave have not passed their check again yet
  keep_up,     // too few instances of a service would stay up
  // Waiting does not help against these either.
  not_listed,     // the plan has a list of hosts, and this one is not in it
  no_drain_host,  // the plan keeps services up, and the request names no drain_host
  // These pass. The cluster or an election cannot spare the host,
  group_busy,   // for example because another of its machines holds a permit
  group_short,  // because another of its machines is unhealthy
};
// The enumerator's name: "window_closed".
std::string_view name_of(RolloutReason reason);

struct RolloutRefusal {
  RolloutReason reason = RolloutReason::no_plan;
  std::string text{};         // for people
  std::int64_t until_ms = 0;  // when the window opens, or the soak ends

  bool is_final() const {
    return reason <= RolloutReason::aborted || reason == RolloutReason::not_listed ||
           reason == RolloutReason::no_drain_host;
  }
  friend bool operator==(const RolloutRefusal&, const RolloutRefusal&) = default;
};

struct RolloutHost {
  enum class State : std::uint8_t {
    running,
    overdue,  // holds its permit past the deadline
    failed,
    waiting,  // in the queue, or for a window
    due,      // has to run, and is not asking now
    skipped,
    done,
  };
  std::string id{};
  std::string zone{};
  State state = State::due;
  bool holds_permit = false;
  bool held = false;      // by an operator
  std::string version{};  // of its permit, which may be that of an earlier plan
  std::string note{};     // why it has failed, is held or was skipped; what it waits for
  std::int64_t since_ms = 0;
  std::int64_t deadline_ms = 0;
  std::string address{};     // RolloutRequest::address
  bool never_asked = false;  // the plan lists it, and it has not asked for this version
  // It waits or works under `keep_up`, but no service has an instance at its `drain_host`, so the
  // rule does not hold it back. The `drain_host` may be wrong.
  bool uncovered = false;
  // It is done, but has not reported its recheck within the plan's deadline after the soak. Without
  // a deadline it has a quarter of an hour. `deadline_ms` is that time.
  bool recheck_overdue = false;
  // What `conclave rollout run` has last said, and since when; `note` has it in words. With a
  // permit: "draining", "working", "rebooting", "checking" or "returning". Without one:
  // "postponed", or the name of a RolloutReason. Empty: nothing.
  std::string activity{};
  std::int64_t activity_since_ms = 0;
  // When it first declined its turn, since its last success.
  std::int64_t postponed_since_ms = 0;
};
std::string_view name_of(RolloutHost::State state);

// A service of RolloutPlan::keep_up that cannot spare an instance, although no host has a permit.
struct RolloutShortage {
  std::string service{};
  // The instances that get no requests, for people: "web/web-3 is down", "web/web-4 is gone".
  std::vector<std::string> causes{};
  std::int64_t unregistered = 0;  // the further instances that it takes to spare one
  bool blocks = false;            // it is all that keeps the rollout from going on
};

struct RolloutState {
  enum class Outcome : std::uint8_t {
    under_way,  // always, if the plan is standing or has no fleet, unless it is stopped or aborted
    succeeded,  // the whole fleet is done or skipped, and no known host is due
    some_failed,  // the whole fleet has ended, with failures
    stopped,
    aborted,
  };
  std::string name{};
  RolloutPlan plan{};
  // Rises with each action of an operator and each failure: for RolloutOrder::if_revision.
  std::int64_t revision = 0;
  std::int64_t started_ms = 0;
  Outcome outcome = Outcome::under_way;
  bool paused = false;        // by an operator, or because the store was restored
  std::int64_t failures = 0;  // since they were last forgiven
  int wave = 0;               // from 1; 0: the plan has none
  std::int64_t done = 0;
  std::int64_t failed = 0;
  std::int64_t skipped = 0;
  std::int64_t running = 0;  // also overdue ones, and those with an earlier version
  std::int64_t waiting = 0;
  // Every reason why a host that has not begun is not admitted now.
  std::vector<RolloutRefusal> obstacles{};
  // If hosts keep asking, and take as long as those that are done. 0: unknown.
  std::int64_t estimated_end_ms = 0;
  // All that the store knows of, by state; waiting ones by the time for which they have waited. A
  // host that the plan's list lacks is left out, unless it is held, asks, or has a permit or a
  // recheck.
  std::vector<RolloutHost> hosts{};
  std::string local_zone{};  // as RolloutTerms::local_zone
  // For each of `plan.keep_up`. Empty: the user may not read all of those services.
  std::vector<std::int64_t> instances_up{};
  // If there are obstacles: the hosts that may start all the same. These are canaries, hosts that
  // try again in their wave, and waiting hosts that `keep_up` can spare.
  std::vector<std::string> admissible{};
  struct Warning {
    std::string host{};
    std::string text{};
    std::int64_t since_ms = 0;
  };
  // From RolloutResult::warning, by host.
  std::vector<Warning> warnings{};
  // Further hosts that might start if they asked, for people: "hosts in other zones". Empty: none.
  std::string also_admissible{};
  // Like `instances_up`, by name, for each service that the user may read.
  std::map<std::string, std::int64_t> instances_up_by_service{};
  std::optional<RolloutShortage> shortage{};
  struct Success {
    std::string host{};
    std::int64_t ended_ms = 0;
  };
  // Of a standing plan: the latest of each host, the newest first.
  std::vector<Success> successes{};
};
std::string_view name_of(RolloutState::Outcome outcome);

struct RolloutEvent {
  // Of a host: "start", "success", "failure", "postponed", "recheck" (it has passed). Of the
  // rollout: "stop", "plan", and the operator's "set", "pause", "resume", "forgive", "hold",
  // "unhold", "skip", "retry", "release", "abort", "delete", "retire". "gap": events are missing,
  // since the store has compacted or lost them.
  std::string kind{};
  std::string host{};
  std::string version{};
  std::string reason{};
  std::int64_t revision = 0;
};

}  // namespace conclave
