#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "conclave/rollout/entries.h"

// Whether the cluster and the elections can do without a host. Pure.
namespace conclave::rollout {

// The voting members of the cluster, or the candidates of one election.
struct Group {
  struct Member {
    std::string name{};
    // The names and addresses of its machine, for permits that name no groups.
    std::vector<std::string> hosts{};
    bool is_own = false;      // it runs on the host that asks
    bool is_down = false;     // the group loses nothing if its machine reboots
    bool is_healthy = false;  // the group can rely on it
    bool may_lead = true;
    bool leads = false;
    bool is_drained = false;  // by an upgrade that has failed, so no leader hands over to it
  };
  std::string election{};  // empty: it is the cluster
  std::vector<Member> members{};
  std::int64_t needed = 1;  // the healthy members that must stay; one of them must be able to lead
  bool has_positions = false;
  bool is_paused = false;

  std::string text() const;  // "the cluster", "the election db"
  // The line of Holder::groups that stands for the member.
  std::string line_of(const Member& member) const { return election + "\t" + member.name; }
  // Whether it would be too small without the host, even if all its members were healthy.
  bool cannot_spare_host() const;
};

// What a host has found out about its groups. It must have read that after the snapshot that it is
// judged with, and the other permits before the health. Otherwise a machine that has failed and
// lost its permit meanwhile would count as healthy.
struct GroupSurvey {
  std::vector<Group> groups{};
  std::vector<Holder> other_permits{};  // of other rollouts
  std::vector<Compare> guards{};        // hold until one of those rollouts admits a host
  std::int64_t not_now_ms = 0;          // when the host's command last said "not now" after a drain

  // For Holder::groups.
  std::vector<std::string> lines() const;
};

// The elections that these lines of Holder::groups name.
std::vector<std::string> elections_in(const std::vector<std::string>& lines);
// Whether the permit is for a machine with one of these names and addresses.
bool is_permit_at(const Holder& permit, const std::vector<std::string>& hosts);

// Why the snapshot's host may not go down now. The snapshot must have a plan.
std::optional<RolloutRefusal> group_obstacle(const Keys& keys, const Snapshot& snapshot,
                                             const GroupSurvey& survey, std::int64_t now_ms);

}  // namespace conclave::rollout
