#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/election/election.h"
#include "conclave/once/job.h"
#include "conclave/registry/directory_view.h"
#include "conclave/rollout/rollout_state.h"
#include "conclave/semaphore/semaphore_state.h"
#include "conclave/session/queue.h"

namespace conclave::console {

// What is going on in a store, as plain values. Times are milliseconds since 1970; 0: none.

enum class Section : std::uint8_t {
  cluster,
  locks,
  elections,
  semaphores,
  rollouts,
  jobs,
  services,
  keys,
};
inline constexpr std::size_t kSections = 8;
inline std::string_view name_of(Section section) {
  constexpr std::string_view kNames[kSections] = {"cluster",  "locks", "elections", "semaphores",
                                                  "rollouts", "jobs",  "services",  "keys"};
  return kNames[static_cast<std::size_t>(section)];
}

struct MemberState {
  // `unknown`: the user may not ask it.
  enum class Role : std::uint8_t { leader, follower, learner, unreachable, unknown };
  std::uint64_t id = 0;
  std::string name{};
  std::string address{};
  Role role = Role::unreachable;
  std::string version{};
  std::uint64_t lag = 0;  // entries of the log that it has not applied
  std::int64_t size_bytes = 0;
  std::int64_t used_bytes = 0;
  std::int64_t quota_bytes = 0;       // 0: it does not say
  std::vector<std::string> errors{};  // its alarms, or why it does not answer

  friend bool operator==(const MemberState&, const MemberState&) = default;
};
inline std::string_view name_of(MemberState::Role role) {
  constexpr std::string_view kNames[] = {"leader", "follower", "learner", "unreachable", "unknown"};
  return kNames[static_cast<std::size_t>(role)];
}

struct ClusterState {
  std::vector<MemberState> members{};  // by name
  std::int64_t revision = 0;
  bool has_leader = false;  // a member says so

  friend bool operator==(const ClusterState&, const ClusterState&) = default;
};

struct Term {
  std::string value{};
  std::string key{};
  std::int64_t fence = 0;
  std::int64_t began_ms = 0;
  std::int64_t ended_ms = 0;
};

struct ElectionRecord {
  ElectionStatus status{};
  std::deque<Term> terms{};  // that this process has seen, the oldest first
  std::int64_t vacant_since_ms = 0;

  bool has_leader() const { return !status.candidates.empty() && status.leader_acts; }
};

struct RolloutRecord {
  RolloutState state{};
  // As the plan's windows have them, in their time zone. Empty: never, or there are no windows.
  std::string window_closes{};  // if one is open
  std::string next_window{};
  std::int64_t next_window_ms = 0;
};

struct JobRecord {
  std::vector<JobRun> runs{};  // the newest first; never empty
  std::int64_t last_success_ms = 0;
};

struct ServiceRecord {
  std::shared_ptr<const ServiceView> view = std::make_shared<const ServiceView>();
  std::int64_t vacant_since_ms = 0;
};

// Elections and services leave no key behind.
struct Names {
  std::vector<std::string> elections{};
  std::vector<std::string> services{};
};
// These count as vacant while the store lacks them.
using Expected = Names;

struct Situation {
  ClusterState cluster{};
  std::map<std::string, QueueState> locks{};
  std::map<std::string, ElectionRecord> elections{};
  std::map<std::string, SemaphoreState> semaphores{};
  std::map<std::string, RolloutRecord> rollouts{};
  std::map<std::string, JobRecord> jobs{};
  std::map<std::string, ServiceRecord> services{};
  // What the recipes cannot decode, with their reason.
  std::map<std::pair<Section, std::string>, std::string> unreadable{};
  Names vanished{};  // that only the store's history has
};

}  // namespace conclave::console
