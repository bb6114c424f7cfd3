#include "conclave/console/reading/findings.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace conclave::console {
namespace {

// Members are asked at slightly different moments, so a small lag means nothing.
constexpr std::uint64_t kNoticeableLag = 5'000;
constexpr std::int64_t kNoticeableSpacePercent = 80;
constexpr std::int64_t kCriticalSpacePercent = 95;
constexpr std::size_t kFindingBytesMax = 300;

// Takes the findings about one name.
struct Findings {
  std::vector<Finding>& all;
  Section section;
  const std::string& name;

  void problem(const char* kind, const std::string& text, std::int64_t since_ms = 0) const {
    all.push_back({true, section, name, kind, text.substr(0, kFindingBytesMax), since_ms});
  }
  void notice(const char* kind, const std::string& text, std::int64_t since_ms = 0) const {
    problem(kind, text, since_ms);
    all.back().is_problem = false;
  }
};

// "web-3 is overdue", "web-3 and 2 more are overdue"
std::string first_and_more(const std::string& first, std::int64_t count, const char* of_one,
                           const char* of_many) {
  if (count == 1) return first + " " + of_one;
  return first + " and " + std::to_string(count - 1) + " more " + of_many;
}

void judge(const Findings& found, const MemberState& member) {
  if (member.role == MemberState::Role::unreachable) {
    return found.problem("unreachable", "does not answer");
  }
  for (const std::string& error : member.errors) found.problem("alarm", error);
  if (member.lag >= kNoticeableLag) {
    found.notice("lagging", "is " + std::to_string(member.lag) + " entries behind");
  }
  const std::int64_t percent =
      member.quota_bytes > 0 ? 100 * member.size_bytes / member.quota_bytes : 0;
  const std::string text = "has used " + std::to_string(percent) + " % of its quota";
  if (percent >= kCriticalSpacePercent) {
    found.problem("space", text);
  } else if (percent >= kNoticeableSpacePercent) {
    found.notice("space", text);
  }
}

void judge(const Findings& found, const ElectionRecord& election) {
  if (election.has_leader()) return;
  const ElectionStatus& status = election.status;
  std::string text = "has no leader: ";
  if (!status.candidates.empty()) {
    text += status.candidates.front().contender.value + " is not promoted yet";
  } else {
    text += status.aside.empty() ? "there is no candidate" : "no candidate is fit to stand";
  }
  found.problem("no_leader", text, election.vacant_since_ms);
}

void judge(const Findings& found, const SemaphoreState& semaphore) {
  if (semaphore.frozen) found.problem("frozen", "is frozen: " + semaphore.frozen_reason);
  const auto late = std::ranges::find(semaphore.holders, true, &PermitHolder::overdue);
  if (late != semaphore.holders.end()) {
    found.problem("overdue",
                  first_and_more(late->id, overdue_holders(semaphore), "is overdue", "are overdue"),
                  late->deadline_ms);
  }
  if (!semaphore.unfinished.empty()) {
    found.problem("failed",
                  first_and_more(semaphore.unfinished.front().id, std::ssize(semaphore.unfinished),
                                 "has not finished its run", "have not finished their runs"));
  }
}

void judge(const Findings& found, const RolloutRecord& rollout) {
  using State = RolloutHost::State;
  const RolloutState& state = rollout.state;
  if (state.outcome == RolloutState::Outcome::succeeded) return;
  for (const RolloutRefusal& obstacle : state.obstacles) {
    if (obstacle.reason == RolloutReason::stopped) found.problem("stopped", obstacle.text);
    if (obstacle.reason == RolloutReason::paused) found.notice("paused", obstacle.text);
    if (obstacle.reason == RolloutReason::aborted) found.notice("aborted", obstacle.text);
    if (obstacle.reason == RolloutReason::waves_over && state.waiting > 0) {
      found.problem("waves_over", obstacle.text);
    }
  }
  const auto late = std::ranges::find(state.hosts, State::overdue, &RolloutHost::state);
  if (late != state.hosts.end()) {
    found.problem("overdue",
                  first_and_more(late->id, overdue_holders(state), "is overdue", "are overdue"),
                  late->deadline_ms);
  }
  const auto failed = std::ranges::find(state.hosts, State::failed, &RolloutHost::state);
  if (failed != state.hosts.end()) {
    found.problem("failed", first_and_more(failed->id, state.failed, "has failed", "have failed"),
                  failed->since_ms);
  }
}

void judge(const Findings& found, const JobRecord& job) {
  const JobRun& run = job.runs.front();
  const std::string where = " on " + run.info.host;
  if (run.state == JobRun::State::failed) {
    found.problem("failed", "has failed with status " + std::to_string(run.status) + where,
                  run.info.since_ms + run.duration.count());
  } else if (run.state == JobRun::State::died) {
    found.problem("failed", "has died" + where, run.info.since_ms);
  } else if (run.state == JobRun::State::running && run.left_out > 0) {
    found.problem("overdue", "runs for longer than its period" + where, run.info.since_ms);
  }
}

void judge(const Findings& found, const ServiceRecord& service) {
  const auto all = service.view->instances();
  if (all.empty()) return found.problem("no_instance", "has no instance", service.vacant_since_ms);
  if (service.view->available().empty()) {
    return found.problem("no_instance", "has no instance that gets requests",
                         service.vacant_since_ms);
  }
  if (service.view->available().size() == all.size()) return;
  const auto down = std::ranges::count_if(
      all, [](const InstancePointer& one) { return one->instance.status == InstanceStatus::down; });
  if (down == 0) return;
  found.notice("down", std::to_string(down) + " of " + std::to_string(all.size()) +
                           (down == 1 ? " instances is down" : " instances are down"));
}

}  // namespace

std::int64_t overdue_holders(const SemaphoreState& semaphore) {
  return std::ranges::count(semaphore.holders, true, &PermitHolder::overdue);
}

std::int64_t overdue_holders(const RolloutState& rollout) {
  return std::ranges::count(rollout.hosts, RolloutHost::State::overdue, &RolloutHost::state);
}

std::vector<Finding> findings_of(const Situation& situation) {
  std::vector<Finding> all;
  const std::vector<MemberState>& members = situation.cluster.members;
  const bool answers = std::ranges::any_of(
      members, [](const MemberState& one) { return one.role < MemberState::Role::unreachable; });
  if (answers && !situation.cluster.has_leader) {
    Findings{all, Section::cluster, ""}.problem("no_leader", "has no leader");
  }
  for (const MemberState& member : members) judge({all, Section::cluster, member.name}, member);
  const auto judge_all = [&all](Section section, const auto& items) {
    for (const auto& [name, item] : items) judge({all, section, name}, item);
  };
  judge_all(Section::elections, situation.elections);
  judge_all(Section::semaphores, situation.semaphores);
  judge_all(Section::rollouts, situation.rollouts);
  judge_all(Section::jobs, situation.jobs);
  judge_all(Section::services, situation.services);
  // Only notices: the history has no times, so these may have been given up long ago.
  for (const std::string& name : situation.vanished.elections) {
    Findings{all, Section::elections, name}.notice("no_leader", "has no candidate any more");
  }
  for (const std::string& name : situation.vanished.services) {
    Findings{all, Section::services, name}.notice("no_instance", "has no instance any more");
  }
  for (const auto& [owner, why] : situation.unreadable) {
    Findings{all, owner.first, owner.second}.problem("unreadable", why);
  }
  std::ranges::stable_sort(all, [](const Finding& one, const Finding& other) {
    return std::tie(other.is_problem, one.section, one.name) <
           std::tie(one.is_problem, other.section, other.name);
  });
  return all;
}

}  // namespace conclave::console
