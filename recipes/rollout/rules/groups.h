#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "conclave/rollout/location/location.h"
#include "conclave/rollout/rules/service_groups.h"
#include "conclave/rollout/stored/entries.h"
#include "conclave/rollout/stored/host_reports.h"

// Decides whether the cluster, the elections and the services stay available if a host upgrades.
// Does no I/O.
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
    bool is_drained = false;       // A rollout marked it as out of service, so it cannot take over.
    bool keeps_lost_data = false;  // It has data that another running member has lost.
  };
  std::string election{};  // The election's name, or empty if the group is the cluster.
  std::vector<Member> members{};
  // How many healthy members must remain. At least one of them must be eligible as leader.
  std::int64_t needed = 1;
  bool has_positions = false;
  bool is_paused = false;

  std::string text() const;  // Returns "the cluster" or "the election NAME".
  std::string id() const { return election.empty() ? "cluster" : "election " + election; }
  // Returns the text that is stored in a permit to say that its host runs `member`.
  std::string line_of(const Member& member) const { return election + "\t" + member.name; }
  // Sets `is_own` for the members that match best. `matches` has one entry for each member.
  void mark_own(const std::vector<Match>& matches);
  // Whether the group would be too small without the host, even if all members were healthy.
  bool cannot_spare_host() const;
  bool can_hand_over() const;  // Whether the host leads, and another machine may lead.
};

// A permit that the host's machine holds in another rollout.
struct OtherRun {
  Holder permit{};
  HostReport phase{};  // Empty if the run has reported none.
  std::int64_t phase_revision = 0;
};

// The state of the cluster and of the elections that a host belongs to. The caller must read this
// rollout first, then the permits of other rollouts, and the members' health last. If health came
// first, a machine could fail and lose its permit between the reads, and still count as healthy.
struct GroupSurvey {
  std::vector<Group> groups{};
  std::vector<Holder> other_permits{};
  std::vector<Compare> guards{};  // These compares fail once another rollout admits a host.
  // A busy rollout would make `guards` fail repeatedly. So a host that no group depends on uses
  // `host_guards`, which fail only if another rollout may have admitted the same host.
  std::vector<Compare> host_guards{};
  bool needs_all_guards = true;
  std::vector<OtherRun> own_runs{};
  std::string reboot_mode{};               // See Holder::reboot_mode.
  std::vector<std::string> other_plans{};  // The names of the other rollouts that exist.
  std::vector<std::string> aborted_plans{};
  // The permits of this host's failed upgrades in other rollouts; see Keys::unrepaired.
  std::vector<Holder> failed_upgrades{};
  // When the host's upgrade script last postponed the upgrade after the host had been drained.
  std::int64_t not_now_ms = 0;
  std::vector<std::string> warnings{};  // To be shown if the host is admitted.
  // The services that have an instance on the host's machine. They are stored in its permit.
  std::vector<std::string> own_services{};
  // The remaining fields are set only for a host that drains.
  std::vector<ServiceGroup> services{};
  // Names that lead to the host's machine, and that its request may lack. The permit gets them as
  // RolloutRequest::drain_aliases and drain_names.
  std::vector<std::string> aliases{};
  std::vector<std::string> shared_names{};
  LocatedHost machine{};  // The host's machine, including those names.
  // The drains on this host's instances and candidates, from rollouts that the user may read.
  std::vector<Drain> own_drains{};

  bool reboots() const { return !reboot_mode.empty() && reboot_mode != kNeverReboots; }
  // Returns the drains that rollouts have left on this host. A host that was left drained is called
  // *away*. Every plan treats an away host like a permit holder, and its upgrade costs no capacity.
  std::vector<Drain> left_drains() const;
  // Returns the ids of the groups that this host's upgrade may repair. These are the services whose
  // checks fail here. A host that was left drained adds the groups where it is drained or
  // unhealthy.
  std::set<std::string> missing_from() const;

  // Returns one line for each group that this host belongs to. The lines are stored in its permit.
  std::vector<std::string> lines() const;
};

std::vector<std::string> elections_in(const std::vector<std::string>& lines);
// Like LocatedHost::of_permit(), but the host's id and address also count as the machine's names.
// FleetLock, the library and a host that does not drain may say nothing else about their machine.
LocatedHost host_guessed_from(const Holder& permit);
bool is_permit_at(const Holder& permit, const std::vector<std::string>& hosts);

// Returns why the host must wait, if its machine is busy under another plan, or if the cluster,
// an election or a service cannot do without it now. Returns nullopt otherwise. The snapshot
// must have a plan. If the repair of another host could end the wait, `short_group` gets the id
// of the group.
std::optional<RolloutRefusal> group_obstacle(const Keys& keys, const Snapshot& snapshot,
                                             const GroupSurvey& survey, std::int64_t now_ms,
                                             std::string* short_group = nullptr);

}  // namespace conclave::rollout
