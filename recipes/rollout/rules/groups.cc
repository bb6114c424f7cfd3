#include "conclave/rollout/rules/groups.h"

#include <algorithm>

#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/key_namespace.h"
#include "conclave/registry/host_match.h"
#include "conclave/rollout/rules/obstacles.h"
#include "conclave/rollout/rules/other_plans.h"

namespace conclave::rollout {
namespace {

constexpr std::int64_t kLeaderCooldownMs = 3'600'000;

bool leads_here(const Group::Member& member) {
  return member.is_own && member.leads;
}

bool keeps_lost_data_here(const Group::Member& member) {
  return member.is_own && member.keeps_lost_data;
}

bool could_lead_elsewhere(const Group::Member& member) {
  return !member.is_own && member.may_lead;
}

bool is_permit_of(const Holder& permit, const Group& group, const Group::Member& member) {
  if (permit.groups.empty()) return is_permit_at(permit, member.hosts);
  return std::ranges::contains(permit.groups, group.line_of(member));
}

// Whether `permit` belongs to another machine of the group. A candidate leaves its election while
// it reboots, so also check the elections that were stored in the permit when it was granted.
bool is_permit_of_other_member(const Holder& permit, const Group& group) {
  const auto is_its = [&](const Group::Member& one) { return is_permit_of(permit, group, one); };
  const auto member = std::ranges::find_if(group.members, is_its);
  if (member != group.members.end()) return !member->is_own;
  return !group.election.empty() &&
         std::ranges::contains(elections_in(permit.groups), group.election);
}

std::optional<RolloutRefusal> obstacle_in_group(const Group& group,
                                                const std::vector<Holder>& permits) {
  const std::string refuses = group.text() + " cannot spare this host ";
  const std::string resume =
      "; end that with " + advised_command("elect", {group.election}, {{"--resume"}});
  // While an election is paused, no server recovers lost data, so a restart could destroy the last
  // copy. This includes a member that counts as down, because its service may still be running.
  if (group.is_paused && std::ranges::any_of(group.members, keeps_lost_data_here)) {
    return RolloutRefusal{RolloutReason::group_busy,
                          refuses + "while another server lacks its data in a pause" + resume};
  }
  const auto would_go_down = [](const Group::Member& one) { return one.is_own && !one.is_down; };
  if (std::ranges::none_of(group.members, would_go_down)) return std::nullopt;
  const auto other = std::ranges::find_if(
      permits, [&](const Holder& permit) { return is_permit_of_other_member(permit, group); });
  std::optional<RolloutRefusal> busy;
  if (other != permits.end()) {
    busy = {RolloutReason::group_busy, formatted("{}while {} holds a permit", refuses, other->id)};
  }
  if (busy && group.has_positions) return busy;
  // A paused leader cannot hand over. Wait for a resume, but only if another host could lead.
  if (group.is_paused && group.has_positions && group.can_hand_over()) {
    return RolloutRefusal{RolloutReason::group_busy, refuses + "during its pause" + resume};
  }
  // If the group is too small even with all members healthy, do not wait for their health.
  if (group.cannot_spare_host()) return busy;

  std::int64_t staying = 0;
  bool has_leader = false;
  std::vector<std::string> unhealthy;
  for (const Group::Member& member : group.members) {
    const auto is_its = [&](const Holder& permit) { return is_permit_of(permit, group, member); };
    if (member.is_own || std::ranges::any_of(permits, is_its)) continue;
    if (!member.is_healthy || member.is_drained) unhealthy.push_back(member.name);
    staying += member.is_healthy ? 1 : 0;
    has_leader = has_leader || (member.is_healthy && member.may_lead && !member.is_drained);
  }
  if (staying >= group.needed && has_leader) return std::nullopt;
  if (busy) return busy;
  return RolloutRefusal{RolloutReason::group_short, refuses + "until " + joined(unhealthy, " or ") +
                                                        " is healthy and in service"};
}

// Refuses to drain a service's last healthy instance until another instance gets requests.
std::optional<RolloutRefusal> health_obstacle(const ServiceGroup& service) {
  if (!service.serving.empty() || service.idle_ids.empty()) return std::nullopt;
  return RolloutRefusal{
      RolloutReason::group_short,
      printable(
          formatted("the service {} cannot spare this host until {}{} is healthy and in service",
                    service.name, service.idle_ids.front(),
                    service.idle_ids.size() > 1 ? " or another instance" : ""))};
}

// A host's upgrade script can postpone the upgrade. If the host leads an election, each postponed
// attempt costs a failover, because the leader steps down before the script runs. So this returns a
// reason to wait for an hour after a postponement, and otherwise nullopt. The wait ends early if an
// operator starts or resumes the rollout, or if another host finishes.
std::optional<RolloutRefusal> leader_cooldown(const Keys& keys, const Snapshot& snapshot,
                                              const GroupSurvey& survey, std::int64_t now_ms) {
  const std::int64_t since_ms = survey.not_now_ms;
  if (since_ms <= std::max(snapshot.ended_ms, snapshot.plan.value().approval()) ||
      now_ms < since_ms || now_ms >= since_ms + kLeaderCooldownMs) {
    return std::nullopt;
  }
  for (const Group& group : survey.groups) {
    if (!group.can_hand_over()) continue;
    return RolloutRefusal{RolloutReason::group_busy,
                          formatted("this host leads {}, and its command has said \"not now\" "
                                    "within the last hour; to try again at once, run {}",
                                    group.election, advised_command("rollout resume", {keys.name})),
                          since_ms + kLeaderCooldownMs};
  }
  return std::nullopt;
}

}  // namespace

std::string Group::text() const {
  return election.empty() ? "the cluster" : "the election " + election;
}

void Group::mark_own(const std::vector<Match>& matches) {
  const Match best = std::ranges::contains(matches, Match::yes) ? Match::yes : Match::namesake;
  for (std::size_t i = 0; i < members.size(); ++i) members[i].is_own = matches.at(i) == best;
}

bool Group::cannot_spare_host() const {
  return std::ranges::count(members, false, &Member::is_own) < needed ||
         std::ranges::none_of(members, could_lead_elsewhere);
}

bool Group::can_hand_over() const {
  return std::ranges::any_of(members, leads_here) &&
         std::ranges::any_of(members, could_lead_elsewhere);
}

std::vector<std::string> GroupSurvey::lines() const {
  std::vector<std::string> all;
  for (const Group& group : groups) {
    for (const Group::Member& member : group.members) {
      if (member.is_own) all.push_back(group.line_of(member));
    }
  }
  return all;
}

std::vector<Drain> GroupSurvey::left_drains() const {
  std::vector<Drain> left = own_drains;
  for (const Holder& permit : other_permits) {
    if (permit.is_counted()) continue;
    std::erase_if(left, [&permit](const Drain& drain) { return drain.id == permit.id; });
  }
  return left;
}

std::set<std::string> GroupSurvey::missing_from() const {
  std::set<std::string> ids;
  for (const Drain& drain : left_drains()) ids.insert(group_id(drain.service));
  const bool is_away = !ids.empty();
  for (const ServiceGroup& service : services) {
    if (service.fails_here && !service.is_ample()) ids.insert(repair_id(service.name));
  }
  for (const Group& group : groups) {
    for (const Group::Member& member : group.members) {
      if (is_away && member.is_own && (member.is_drained || !member.is_healthy))
        ids.insert(group.id());
    }
  }
  return ids;
}

std::vector<std::string> elections_in(const std::vector<std::string>& lines) {
  std::vector<std::string> names;
  for (const std::string& line : lines) {
    if (!line.starts_with('\t')) names.push_back(line.substr(0, line.find('\t')));
  }
  return names;
}

LocatedHost host_guessed_from(const Holder& permit) {
  LocatedHost machine = LocatedHost::of_permit(permit);
  for (const std::string& name : {permit.address, permit.id}) {
    if (const auto host = registry::checked_host(name)) machine.hosts.push_back(*host);
  }
  return machine;
}

bool is_permit_at(const Holder& permit, const std::vector<std::string>& hosts) {
  const LocatedHost machine = host_guessed_from(permit);
  return std::ranges::any_of(hosts, [&machine](const std::string& host) {
    return match(machine, {.host = host}) == Match::yes;
  });
}

std::optional<RolloutRefusal> group_obstacle(const Keys& keys, const Snapshot& snapshot,
                                             const GroupSurvey& survey, std::int64_t now_ms,
                                             std::string* short_group) {
  if (auto busy = host_obstacle(snapshot, survey, now_ms)) return busy;
  if (snapshot.plan.value().terms.ignore_groups) return std::nullopt;
  std::vector<Holder> permits = snapshot.holders;
  permits.append_range(survey.other_permits);
  const auto with_way_on = [&](RolloutRefusal refusal, const std::string& group) {
    if (refusal.reason != RolloutReason::group_short) return refusal;
    if (short_group != nullptr) *short_group = group;
    if (std::ranges::contains(canaries_due(snapshot), snapshot.id)) {
      refusal.text += "; if the repair needs this version, run " +
                      advised_command("rollout skip", {keys.name, snapshot.id});
    } else {
      refusal.text += "; to accept an outage instead, run " +
                      advised_command("rollout set", {keys.name}, {{"--ignore-groups"}});
    }
    return refusal;
  };
  for (const Group& group : survey.groups) {
    if (auto refusal = obstacle_in_group(group, permits)) return with_way_on(*refusal, group.id());
  }
  if (auto away =
          service_obstacle(survey.services, permits, survey.machine, snapshot.id, short_group))
    return away;
  for (const ServiceGroup& service : survey.services) {
    if (auto refusal = health_obstacle(service))
      return with_way_on(*refusal, repair_id(service.name));
  }
  return leader_cooldown(keys, snapshot, survey, now_ms);
}

}  // namespace conclave::rollout
