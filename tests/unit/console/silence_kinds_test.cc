// Holds each kind of problem against the rule of silences: the problem counts again if it gets
// worse or has another origin, and an improvement never ends its silence.

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/console/reading/silence_rules.h"

namespace conclave::console {
namespace {

using Words = std::vector<std::string>;

constexpr std::int64_t kSilencedAtRevision = 100'000;
constexpr std::int64_t kTodayMs = 1'000 * 86'400'000LL;

struct KindRow {
  Section section;
  std::string kind;
  StoreState accepted;
  std::vector<StoreState> covered;  // the same problem, or a milder one
  std::vector<StoreState> counting;
};

StoreState state_with(Section section, summary::Summary item) {
  StoreState state;
  state[section]["x"] = std::move(item);
  return state;
}

// The silence as a reader gets it from the store. Release 0.9 stores only the subjects.
Silence stored_silence(const KindRow& row, bool is_of_09) {
  const ProblemId id{row.section, "x", row.kind};
  const std::vector<Finding> findings = findings_of(row.accepted);
  Silence silence{.subjects = problems_in(findings).at(id)};
  for (const Finding& one : findings) {
    if (!is_of_09 && one.id() == id) silence.extent.merge(extent_of(one));
  }
  return Silence::decode(
             {.value = silence.encode(), .mod_revision = kSilencedAtRevision, .lease = 1})
      .value();
}

std::string verdict_on(StoreState state, const KindRow& row, const Silence& silence) {
  const ProblemId id{row.section, "x", row.kind};
  state.silences[id] = silence;
  std::string verdict = "absent";
  for (const Finding& one : findings_of(state)) {
    if (one.id() == id && one.is_problem) return "counts";
    if (one.id() == id && one.silence) verdict = "covered";
  }
  return verdict;
}

void expect_rule(const std::vector<KindRow>& rows) {
  for (const KindRow& row : rows) {
    SCOPED_TRACE(row.kind);
    const Silence silence = stored_silence(row, /*is_of_09=*/false);
    const Silence former = stored_silence(row, /*is_of_09=*/true);
    EXPECT_EQ(verdict_on(row.accepted, row, silence), "covered");
    EXPECT_EQ(verdict_on(row.accepted, row, former), "covered");
    for (std::size_t i = 0; i < row.covered.size(); ++i)
      EXPECT_EQ(verdict_on(row.covered[i], row, silence), "covered") << i;
    for (std::size_t i = 0; i < row.counting.size(); ++i) {
      EXPECT_EQ(verdict_on(row.counting[i], row, silence), "counts") << i;
      // Release 0.9 covered whatever had no new subject.
      const Words now = problems_in(findings_of(row.counting[i])).at({row.section, "x", row.kind});
      if (std::ranges::includes(former.subjects, now)) {
        EXPECT_EQ(verdict_on(row.counting[i], row, former), "covered") << i;
      }
    }
  }
}

TEST(SilencedKinds, OfJobs) {
  using enum JobRun::State;
  const auto run = [](JobRun::State state, const std::string& host) {
    JobRun one{.state = state, .left_out = state == running ? 1 : 0, .every_ms = 1'000};
    one.info.host = host;
    return one;
  };
  const auto cut_short = [&run](const std::string& host) {
    JobRun one = run(succeeded, host);
    one.terminated = "sleep";
    return one;
  };
  const auto job = [](std::vector<JobRun> runs) {
    summary::Summary item = summarize(JobRecord{std::move(runs)});
    add_missed_periods(item, "x", kTodayMs);
    return state_with(Section::jobs, std::move(item));
  };
  const JobRun a = run(failed, "a");
  const JobRun b = run(failed, "b");
  const JobRun good = run(succeeded, "b");
  expect_rule({
      {Section::jobs,
       "failed",
       job({a, good, b}),
       {job({a, a})},
       {job({b, good, a}), job({b, a}), job({run(died, "a")})}},
      {Section::jobs, "failed", job({a, b}), {job({b, a, b}), job({a})}, {job({run(failed, "c")})}},
      {Section::jobs, "failed", job({run(died, "a")}), {}, {job({run(died, "b")})}},
      {Section::jobs, "overdue", job({run(running, "a")}), {}, {job({run(running, "b")})}},
      {Section::jobs,
       "terminated",
       job({cut_short("a"), cut_short("b")}),
       {job({cut_short("b")})},
       {job({cut_short("c")})}},
      {Section::jobs, "missed", job({good}), {job({run(succeeded, "a")})}, {}},
  });
}

TEST(SilencedKinds, OfSemaphores) {
  const auto frozen = [](std::int64_t failures, const std::string& reason,
                         std::int64_t budget = 1) {
    SemaphoreState state{.frozen = true, .frozen_reason = reason, .failures = failures};
    state.limit.failure_budget = budget;
    return state_with(Section::semaphores, summarize(state, 0));
  };
  const auto troubled = [](const Words& ids) {
    SemaphoreState state;
    for (const std::string& id : ids) {
      state.holders.push_back({.id = id, .overdue = true});
      state.unfinished.push_back({.id = id});
    }
    return state_with(Section::semaphores, summarize(state, 0));
  };
  expect_rule({
      {Section::semaphores,
       "frozen",
       frozen(0, "disks"),
       {frozen(0, "new disks")},
       {frozen(1, "a has failed"), frozen(1, "a has failed; disks")}},
      {Section::semaphores,
       "frozen",
       frozen(1, "a has failed"),
       {frozen(1, "a has failed; disks"), frozen(1, "a has failed", /*budget=*/5)},
       {frozen(2, "a has failed"), frozen(1, "b has failed"), frozen(0, "disks")}},
  });
  for (const char* kind : {"overdue", "failed"}) {
    expect_rule(
        {{Section::semaphores, kind, troubled({"a", "b"}), {troubled({"b"})}, {troubled({"c"})}}});
  }
}

TEST(SilencedKinds, OfQueues) {
  // The task N has failed at the revision N, and the sample has the tasks up to `newest`.
  const auto failed = [](std::int64_t count, std::int64_t newest) {
    TaskQueueRecord queue{.status = {.failed = count}};
    for (std::int64_t i = 0; i < std::min(count, TaskQueueRecord::kSampleSize); ++i) {
      queue.failed.push_back({.id = std::to_string(newest - i)});
      queue.failed_at[queue.failed.back().id] = newest - i;
    }
    return state_with(Section::queues, summarize("x", queue));
  };
  const auto waiting = [](std::int64_t count) {
    return state_with(Section::queues, summarize("x", {.status = {.waiting = count}}));
  };
  const std::int64_t later = kSilencedAtRevision + 1;
  expect_rule({
      {Section::queues, "failed", failed(2, 2), {failed(1, 1)}, {failed(1, later)}},
      {Section::queues,
       "failed",
       failed(52, 52),
       {failed(51, 51), failed(50, 50), failed(1, 1)},
       {failed(53, 53), failed(52, later), failed(1, later)}},
      {Section::queues, "no_worker", waiting(5), {waiting(4), waiting(6)}, {}},
  });
}

TEST(SilencedKinds, OfServices) {
  using enum InstanceStatus;
  const auto service = [](const std::vector<InstanceStatus>& statuses) {
    std::vector<InstancePointer> instances;
    for (const InstanceStatus status : statuses) {
      const auto one = std::make_shared<KnownInstance>();
      one->instance.id = std::to_string(instances.size());
      one->instance.status = status;
      instances.push_back(one);
    }
    return state_with(Section::services,
                      summarize(ServiceRecord{std::make_shared<const ServiceView>(instances)}));
  };
  const auto reported = [](const Words& ids) {
    StoreState state;
    for (const std::string& id : ids) {
      state.bridges.missing["x"][id] = id + ":80";
      state.bridges.stuck.emplace("x", id + " is stuck: " + std::to_string(ids.size()));
    }
    return state;
  };
  expect_rule({
      {Section::services,
       "no_instance",
       service({draining}),
       {service({starting})},
       {service({down}), service({})}},
      {Section::services,
       "no_instance",
       service({down, draining}),
       {service({starting, draining})},
       {service({down, down})}},
      {Section::services, "no_instance", service({}), {service({starting})}, {service({down})}},
  });
  // The first letter of an id is its host.
  const auto lost = [](const Words& ids) {
    ServiceRecord record;
    for (const std::string& id : ids) record.lost.push_back({{.id = id}, {}, id.substr(0, 1)});
    return state_with(Section::services, summarize(std::move(record)));
  };
  expect_rule({{Section::services,
                "lost",
                lost({"a1", "b1"}),
                {lost({"b1"})},
                {lost({"c1"}), lost({"a1", "a2"})}}});
  for (const char* kind : {"missing", "stuck_gateway"}) {
    expect_rule(
        {{Section::services, kind, reported({"a", "b"}), {reported({"b"})}, {reported({"c"})}}});
  }
}

StoreState rollout_state(RolloutState state) {
  return state_with(Section::rollouts, summarize(RolloutRecord{std::move(state)}, kTodayMs));
}

TEST(SilencedKinds, OfARolloutsHosts) {
  using enum RolloutHost::State;
  const std::vector<std::pair<std::string, RolloutHost>> kinds{
      {"failed", {.state = failed}},
      {"overdue", {.state = overdue}},
      {"late", {.state = running, .deadline_ms = 1}},
      {"held_long", {.state = running}},
      {"uncovered", {.uncovered = true}},
      {"recheck_overdue", {.recheck_overdue = true}},
      {"blocked", {.activity = std::string(name_of(RolloutReason::group_short))}},
      {"silent", {.silent_since_ms = 1}},
      {"restored", {.activity = "restored"}},
      {"warning", {}}};
  for (const auto& kind : kinds) {
    const auto hosts = [&kind](const Words& ids) {
      RolloutState state;
      for (const std::string& id : ids) {
        state.hosts.emplace_back(kind.second).id = id;
        state.warnings.push_back({.host = id});
      }
      return rollout_state(state);
    };
    expect_rule(
        {{Section::rollouts, kind.first, hosts({"a", "b"}), {hosts({"b"})}, {hosts({"a", "c"})}}});
  }
}

TEST(SilencedKinds, OfAWholeRollout) {
  const auto hindered = [](RolloutReason reason, const std::string& version) {
    RolloutState state{.waiting = 1, .obstacles = {{.reason = reason}}};
    state.plan.version = version;
    return state;
  };
  const auto stopped = [&](const std::string& version, std::int64_t failures, const Words& ids) {
    RolloutState state = hindered(RolloutReason::stopped, version);
    state.failures = failures;
    for (const std::string& id : ids)
      state.hosts.push_back({.id = id, .state = RolloutHost::State::failed});
    return rollout_state(state);
  };
  const auto short_of = [&](const std::string& service, std::int64_t up, std::int64_t db_up = 9) {
    RolloutState state = hindered(RolloutReason::keep_up, "1");
    state.shortage = RolloutShortage{.service = service, .blocks = true};
    state.plan.keep_up = {{"web", 3}, {"db", 3}};
    state.instances_up_by_service = {{"web", 9}, {"db", db_up}};
    state.instances_up_by_service[service] = up;
    return rollout_state(state);
  };
  expect_rule({
      {Section::rollouts,
       "stopped",
       stopped("1", 2, {"a", "b"}),
       {stopped("1", 2, {"b"})},
       {stopped("1", 3, {"a", "b"}), stopped("1", 2, {"c"}), stopped("2", 2, {"a"})}},
      {Section::rollouts,
       "blocked",
       short_of("web", 2),
       {short_of("web", 3), short_of("web", 2, /*db_up=*/8)},
       {short_of("web", 1), short_of("db", 2), short_of("web", 2, /*db_up=*/3)}},
      {Section::rollouts,
       "blocked",
       short_of("web", 2, /*db_up=*/2),
       {short_of("db", 2)},
       {short_of("web", 2, /*db_up=*/1)}},
      {Section::rollouts,
       "waves_over",
       rollout_state(hindered(RolloutReason::waves_over, "1")),
       {},
       {rollout_state(hindered(RolloutReason::waves_over, "2"))}},
      {Section::rollouts,
       "list_lost",
       rollout_state(hindered(RolloutReason::not_listed, "1")),
       {},
       {}},
  });
}

CandidateStatus candidate(const std::string& value, const std::string& reason = "") {
  CandidateStatus one{.takes_part = true, .position = 1, .reason = reason};
  one.contender.value = value;
  one.contender.position = 0;
  one.held_by_max_lag = reason == "detaching" || reason == "behind" || reason == "may-lack-writes";
  return one;
}

// An election with a leader and, if `copies` asks for them, no replicas.
ElectionStatus led_by(const std::string& value, std::int64_t copies = 0) {
  ElectionStatus status{.candidates = {candidate(value)}, .leader_acts = true, .copies = copies};
  status.candidates[0].contender.position = 1;
  status.candidates[0].copies = copies;
  return status;
}

StoreState election_state(ElectionStatus status) {
  ElectionRecord election;
  election.update(std::move(status), 1);
  return state_with(Section::elections, summarize(std::move(election)));
}

TEST(SilencedKinds, OfAnElectionsCandidates) {
  using Edit = std::function<void(ElectionStatus&, CandidateStatus&)>;
  const std::vector<std::pair<std::string, Edit>> kinds{
      {"unfit", [](auto&, auto& one) { one.reason = "unhealthy"; }},
      {"follow_fails", [](auto&, auto& one) { one.follow_fails = true; }},
      {"leader_unreachable", [](auto&, auto& one) { one.cannot_reach_leader = true; }},
      {"hook_warning", [](auto&, auto& one) { one.warnings = {"the disk is full"}; }},
      {"ignores_copies", [](auto& status, auto&) { status.copies = 2; }},
      {"ignores_max_lag", [](auto& status, auto&) { status.max_lag = 1; }},
      {"absent", [](auto& status, auto& one) { status.absent.push_back(one); }},
      {"no_successor",
       [](auto& status, auto& one) {
         status.copies = 2;
         status.lacks_successor = true;
         status.absent.push_back(one);
       }},
      {"lock_in_queue", [](auto&, auto& one) {
         one.takes_part = false;
         one.contender.info.emplace().host = std::exchange(one.contender.value, "");
         one.contender.key = "x/1";
       }}};
  for (const auto& kind : kinds) {
    const auto with = [&kind](const Words& values) {
      ElectionStatus status = led_by("leader");
      for (const std::string& value : values) {
        CandidateStatus one = candidate(value);
        kind.second(status, one);
        status.aside.push_back(one);
      }
      return election_state(status);
    };
    expect_rule(
        {{Section::elections, kind.first, with({"a", "b"}), {with({"b"})}, {with({"a", "c"})}}});
  }
}

TEST(SilencedKinds, OfAnElectionsLeader) {
  const auto copies = [](int replicas, std::int64_t acknowledgers) {
    ElectionStatus status = led_by("a", 3);
    status.aside.assign(static_cast<std::size_t>(replicas), candidate("b"));
    status.acknowledgers = acknowledgers;
    return election_state(status);
  };
  const auto alone = [](const std::string& leader, bool by_operator) {
    ElectionStatus status = led_by(leader, 2);
    status.unreplicated_on = leader;
    status.is_alone = by_operator;
    return election_state(status);
  };
  const auto paused = [](const std::string& leader, bool runs, bool is_unhealthy, bool lost_data) {
    ElectionStatus status = led_by(leader);
    status.pause.emplace().leader = leader;
    status.pause->leader_runs = runs;
    status.candidates[0].reason = is_unhealthy ? "unhealthy" : "";
    status.candidates[0].has_lost_data = lost_data;
    return election_state(status);
  };
  const auto failsafe = [](const std::string& obstacle) {
    ElectionStatus status = led_by("a");
    status.failsafe = FailsafeStatus{.obstacle = obstacle};
    return election_state(status);
  };
  const Section section = Section::elections;
  expect_rule({
      {section, "too_few_copies", copies(1, 1), {copies(2, 1)}, {copies(0, 0), copies(2, 0)}},
      {section, "too_few_copies", copies(2, 1), {}, {copies(1, 1)}},
      {section, "alone", alone("a", true), {}, {alone("a", false), alone("b", true)}},
      {section, "paused", paused("a", false, false, false), {}, {paused("b", false, false, false)}},
      {section,
       "paused_leader_fails",
       paused("a", true, true, false),
       {},
       {paused("a", true, true, true), paused("b", true, true, false)}},
      {section,
       "paused_leader_fails",
       paused("a", true, true, true),
       {paused("a", true, true, false)},
       {}},
      {section,
       "failsafe_off",
       failsafe("b has no --failsafe"),
       {},
       {failsafe("c has no --failsafe")}},
  });
}

TEST(SilencedKinds, OfAVacancy) {
  const auto vacant = [](const std::string& reason, bool is_paused = false) {
    ElectionStatus status{.aside = {candidate("a", reason)}};
    if (is_paused) status.pause.emplace();
    return election_state(status);
  };
  expect_rule({
      {Section::elections,
       "no_leader",
       election_state({}),
       {vacant("priority-unknown")},
       {vacant("unhealthy"), vacant("behind"), vacant("may-lack-writes")}},
      {Section::elections, "no_leader", vacant("", true), {}, {vacant("")}},
  });
}

// What `status` advises and says while an election changes its leader.

std::string all_texts(ElectionStatus status) {
  std::string text;
  for (const Finding& one : findings_of(election_state(std::move(status)))) text += one.text + "\n";
  return text;
}

TEST(ElectionAdvice, AcceptsALossOnlyWhenWaitingCannotHelp) {
  for (const bool is_unreplicated : {false, true}) {
    ElectionStatus status{.aside = {candidate("b", "may-lack-writes")}, .max_lag = 1, .copies = 2};
    if (is_unreplicated) status.unreplicated_on = "a";
    EXPECT_TRUE(all_texts(status).find("--force") != std::string::npos);
    status.aside.push_back(candidate("c", "detaching"));
    EXPECT_EQ(all_texts(status).find("--force"), std::string::npos) << all_texts(status);
  }
  ElectionStatus status = led_by("a", 2);
  EXPECT_TRUE(all_texts(status).find("--go-alone") != std::string::npos);
  status.aside.emplace_back(candidate("b")).follow_runs = true;
  EXPECT_EQ(all_texts(status).find("--go-alone"), std::string::npos) << all_texts(status);
}

TEST(ElectionAdvice, NamesNoLeaderWhileThereIsNone) {
  CandidateStatus follower = candidate("b");
  follower.follow_fails = true;
  follower.hook_error = "on-follower: a leads, but its Redis is not a master";
  ElectionStatus status = led_by("a");
  status.aside = {follower};
  EXPECT_TRUE(all_texts(status).find("a leads") != std::string::npos);
  const std::string text = all_texts({.aside = {follower}});
  EXPECT_TRUE(text.starts_with("has no leader")) << text;
  EXPECT_EQ(text.find("a leads"), std::string::npos) << text;
}

}  // namespace
}  // namespace conclave::console
