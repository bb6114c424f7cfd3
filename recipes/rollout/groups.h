#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "conclave/rollout/entries.h"

// Decides whether the cluster and the elections can spare a host for an upgrade. Pure.
namespace conclave::rollout {

// The voting members of the cluster, or the candidates of one election.
struct Group {
  struct Member {
    std::string name{};
    // The names and addresses of the member's machine, to match permits that list no groups.
    std::vector<std::string> hosts{};
    bool is_own = false;   // The member runs on the host that asks for a permit.
    bool is_down = false;  // The member is down already, so a reboot costs the group nothing.
    bool is_healthy = false;
    bool may_lead = true;
    bool leads = false;
    bool is_drained = false;  // A failed upgrade left it drained, so no leader hands over to it.
  };
  std::string election{};  // The election's name, or empty if the group is the cluster.
  std::vector<Member> members{};
  std::int64_t needed = 1;  // How many healthy members must remain. One must be able to lead.
  bool has_positions = false;
  bool is_paused = false;

  std::string text() const;  // Returns "the cluster" or "the election NAME".
  // Returns the text by which a permit records that its host runs `member` (Holder::groups).
  std::string line_of(const Member& member) const { return election + "\t" + member.name; }
  // Whether the group would be too small without the host, even if all members were healthy.
  bool cannot_spare_host() const;
};

// The state of a host's groups. The host must read the rollout's snapshot first, then the permits
// of other rollouts, and the members' health last. Otherwise a machine that has failed and lost its
// permit in between would count as healthy.
struct GroupSurvey {
  std::vector<Group> groups{};
  std::vector<Holder> other_permits{};  // The permits of other rollouts.
  std::vector<Compare> guards{};        // These compares fail once another rollout admits a host.
  std::int64_t not_now_ms = 0;          // When the host's script last postponed after a drain.

  // Returns the host's own memberships, in the form of Holder::groups.
  std::vector<std::string> lines() const;
};

std::vector<std::string> elections_in(const std::vector<std::string>& lines);
bool is_permit_at(const Holder& permit, const std::vector<std::string>& hosts);

// Returns the refusal if a group cannot spare the snapshot's host. The snapshot must have a plan.
std::optional<RolloutRefusal> group_obstacle(const Keys& keys, const Snapshot& snapshot,
                                             const GroupSurvey& survey, std::int64_t now_ms);

}  // namespace conclave::rollout
