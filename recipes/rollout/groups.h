#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "conclave/rollout/entries.h"

// Decides whether the cluster and the elections stay available if a host upgrades. Does no I/O.
namespace conclave::rollout {

// The voting members of the cluster, or the candidates of one election.
struct Group {
  struct Member {
    std::string name{};
    // The machine's names and addresses, to match permits that do not name their host's groups.
    std::vector<std::string> hosts{};
    bool is_own = false;   // The member runs on the host that is requesting a permit.
    bool is_down = false;  // The member is down already, so a reboot costs the group nothing.
    bool is_healthy = false;
    bool may_lead = true;
    bool leads = false;
    bool is_drained = false;  // A failed upgrade left the member drained, so it cannot take over.
  };
  std::string election{};  // The election's name, or empty if the group is the cluster.
  std::vector<Member> members{};
  // How many healthy members must remain. At least one of them must be eligible as leader.
  std::int64_t needed = 1;
  bool has_positions = false;
  bool is_paused = false;

  std::string text() const;  // Returns "the cluster" or "the election NAME".
  // Returns the text that is stored in a permit to say that its host runs `member`.
  std::string line_of(const Member& member) const { return election + "\t" + member.name; }
  // Whether the group would be too small without the host, even if all members were healthy.
  bool cannot_spare_host() const;
};

// The state of the groups that a host belongs to. Read the rollout's snapshot first, then the
// permits of other rollouts, and the members' health last. In another order, a machine that fails
// and loses its permit between two reads would count as healthy.
struct GroupSurvey {
  std::vector<Group> groups{};
  std::vector<Holder> other_permits{};  // The permits of other rollouts.
  std::vector<Compare> guards{};        // These compares fail once another rollout admits a host.
  // When the host's upgrade script last postponed the upgrade after the host had been drained.
  std::int64_t not_now_ms = 0;

  // Returns one line of text for each membership of this host, to be stored in its permit.
  std::vector<std::string> lines() const;
};

std::vector<std::string> elections_in(const std::vector<std::string>& lines);
bool is_permit_at(const Holder& permit, const std::vector<std::string>& hosts);

// Returns the refusal if a group cannot spare the snapshot's host. The snapshot must have a plan.
std::optional<RolloutRefusal> group_obstacle(const Keys& keys, const Snapshot& snapshot,
                                             const GroupSurvey& survey, std::int64_t now_ms);

}  // namespace conclave::rollout
