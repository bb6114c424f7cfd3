// Which problems a silence covers, and how it is stored.

#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "conclave/console/acting/action.h"
#include "conclave/console/reading/silence_rules.h"
#include "conclave/console/reading/state_cache.h"

namespace conclave::console {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;
using testing::Pair;

// Silences all problems of this kind, as they are now.
void silence_now(StoreState& state, const ProblemId& id) {
  state.silences[id] = {.author = "ann", .subjects = problems_in(findings_of(state)).at(id)};
}

// "name kind" of each problem that counts, and what its silence lacks.
std::vector<std::string> counting(const StoreState& state) {
  std::vector<std::string> lines;
  for (const Finding& one : findings_of(state)) {
    if (!one.is_problem) continue;
    lines.push_back(one.name + " " + one.kind);
    if (!one.not_silenced.empty()) lines.back().append(": ").append(one.not_silenced);
  }
  return lines;
}

summary::Summary rollout_with(const std::vector<std::string>& failed) {
  RolloutState state;
  for (const std::string& id : failed)
    state.hosts.push_back({.id = id, .state = RolloutHost::State::failed});
  return summarize(RolloutRecord{state}, 0);
}

TEST(Silences, CoverOneKindOfOneItemWhateverItsMessageSays) {
  StoreState now;
  now[Section::jobs]["a"].problem("failed", "has failed with status 1");
  now[Section::jobs]["b"].problem("failed", "has failed with status 1");
  now[Section::semaphores]["a"].problem("failed", "has failed with status 1");
  silence_now(now, {Section::jobs, "a", "failed"});
  now[Section::jobs]["a"].findings[0].text = "has failed with status 2";
  now[Section::jobs]["a"].problem("missed", "has stopped starting");
  EXPECT_THAT(counting(now), ElementsAre("a failed", "a missed", "b failed"));
  const Finding note = findings_of(now).back();
  EXPECT_EQ(note.id(), (ProblemId{Section::jobs, "a", "failed"}));
  EXPECT_EQ(note.silence.value().author, "ann");
}

TEST(Silences, DoNotCoverAHostThatFailsLaterEvenIfTheMessageDoesNotNameIt) {
  StoreState now;
  summary::Summary& rollout = now[Section::rollouts]["os"] = rollout_with({"a", "b"});
  silence_now(now, {Section::rollouts, "os", "failed"});
  EXPECT_THAT(counting(now), IsEmpty());
  rollout = rollout_with({"b"});
  EXPECT_THAT(counting(now), IsEmpty());
  rollout = rollout_with({"a", "c"});
  EXPECT_THAT(counting(now), ElementsAre("os failed: c"));
}

TEST(Silences, TellApartProblemsThatShareAKind) {
  StoreState now;
  now[Section::jobs]["report"] = summarize(JobRecord{{{.state = JobRun::State::failed}}});
  silence_now(now, {Section::jobs, "report", "failed"});
  now[Section::jobs]["report"] = summarize(JobRecord{{{.state = JobRun::State::died}}});
  EXPECT_THAT(counting(now), ElementsAre("report failed: a run that died"));

  now = {};
  now.bridges.stuck = {{"", "render on a is stuck at f: 1 failure"}};
  silence_now(now, {Section::services, "", "stuck_gateway"});
  now.bridges.stuck = {{"", "render on a is stuck at f: 2 failures"}};
  EXPECT_THAT(counting(now), IsEmpty());
  now.bridges.stuck = {{"", "render on b is stuck at f: 1 failure"}};
  EXPECT_THAT(counting(now), ElementsAre(" stuck_gateway: render on b is stuck at f"));

  now = {};
  RolloutState state;
  state.hosts = {{.id = "a", .state = RolloutHost::State::failed}};
  state.plan.version = "1";
  now[Section::rollouts]["os"] = summarize(RolloutRecord{state}, 0);
  silence_now(now, {Section::rollouts, "os", "failed"});
  state.plan.version = "2";
  now[Section::rollouts]["os"] = summarize(RolloutRecord{state}, 0);
  EXPECT_THAT(counting(now), ElementsAre("os failed: version 2"));
}

TEST(Silences, OfAVacancyDoNotCoverALaterLossOfData) {
  StoreState now;
  ElectionRecord election;
  now[Section::elections]["db"] = summarize(election);
  silence_now(now, {Section::elections, "db", "no_leader"});
  CandidateStatus& one = election.status.aside.emplace_back();
  one.takes_part = true;
  one.contender.value = "a";
  now[Section::elections]["db"] = summarize(election);
  EXPECT_THAT(counting(now), IsEmpty());
  one.has_lost_data = true;
  now[Section::elections]["db"] = summarize(election);
  EXPECT_THAT(counting(now), ElementsAre("db no_leader: the data of a"));
}

TEST(Silences, KnowAHooksWarningsByTheirKindsOrElseByTheirNumber) {
  StoreState now;
  const auto warn = [&now](std::vector<std::string> of_a, std::vector<std::string> of_b) {
    ElectionRecord election;
    election.status.candidates.resize(2);
    for (CandidateStatus& one : election.status.candidates) one.takes_part = true;
    election.status.candidates[0].contender.value = "a";
    election.status.candidates[0].warnings = std::move(of_a);
    election.status.candidates[1].contender.value = "b";
    election.status.candidates[1].warnings = std::move(of_b);
    election.status.leader_acts = true;
    now[Section::elections]["db"] = summarize(std::move(election));
  };
  warn({"1 slot is idle"}, {});
  silence_now(now, {Section::elections, "db", "hook_warning"});
  warn({"2 slots are idle"}, {});
  EXPECT_THAT(counting(now), IsEmpty());
  warn({"the disk is full", "1 slot is idle"}, {});
  EXPECT_THAT(counting(now), ElementsAre("db hook_warning: a warning of a"));
  warn({}, {"1 slot is idle"});
  EXPECT_THAT(counting(now), ElementsAre("db hook_warning: a warning of b"));
  warn({"1 slot is idle [idle_slots]"}, {});
  silence_now(now, {Section::elections, "db", "hook_warning"});
  warn({"[::1] has 2 slots [idle_slots] that are idle"}, {});
  EXPECT_THAT(counting(now), IsEmpty());
  warn({"the disk is full [disk_full]"}, {});
  EXPECT_THAT(counting(now), ElementsAre("db hook_warning: the warning [disk_full] of a"));
}

TEST(Silences, NeverCoverTheClusterOrAnItemThatCannotBeRead) {
  StoreState now;
  now.error = Error{Errc::unavailable, "no answer"};
  now.cluster.members = {{.name = "m", .role = MemberState::Role::unreachable}};
  now.unreadable[{Section::rollouts, "os"}] = "its plan is damaged";
  now.unknown[{Section::services, "web"}] = {true, Finding::kUnknown, "is unknown"};
  for (const Finding& one : findings_of(now)) now.silences[one.id()].subjects = {""};
  EXPECT_THAT(problems_in(findings_of(now)), IsEmpty());
  EXPECT_THAT(counting(now),
              ElementsAre(" unavailable", "m unreachable", "os unreadable", "web unknown"));
}

TEST(Silences, MuteAlertsUnlessAProblemOfTheirKindCounts) {
  StoreState now;
  const ProblemId id{Section::rollouts, "os", "failed"};
  const auto muting = [&now] { return muting_silences(now.silences, findings_of(now)); };
  summary::Summary& rollout = now[Section::rollouts]["os"] = rollout_with({"a", "b"});
  silence_now(now, id);
  rollout.problem("stopped", "is stopped");
  EXPECT_THAT(muting(), ElementsAre(Pair(id, 2)));
  rollout = rollout_with({});
  EXPECT_THAT(muting(), ElementsAre(Pair(id, 0)));
  rollout = rollout_with({"a", "c"});
  EXPECT_THAT(muting(), IsEmpty());
}

TEST(Silences, HaveOneKeyForAnyName) {
  const ProblemId id{Section::elections, "a/b+%", "no_leader"};
  EXPECT_EQ(id.key(), "+silence/elections/a%2fb%2b%25/no_leader");
  EXPECT_EQ(ProblemId::of_key(id.key()), id);
  for (const char* key : {"+silence/cluster//no_leader", "+silence/job/a/failed", "+silence/jobs/a",
                          "+silence/jobs/%61/failed", "+other/jobs/a/failed"}) {
    EXPECT_FALSE(ProblemId::of_key(key)) << key;
  }
}

TEST(Silences, LastAsLongAsTheirLeaseAndOnlyOnEtcdEndByTheClockToo) {
  StateCache cache({.services = {"web"}});
  cache.load({});
  cache.set_cluster({.members = {{.role = MemberState::Role::leader}}, .has_leader = true});
  const std::string key = "+silence/services/web/no_instance";
  const std::string value = "author=ann\nlater_field=1\nreason=a\\nb\nsubject.0=\nuntil_ms=1\n";
  auto problems_after = [&, revision = 1](Event::Type type, const std::string& text,
                                          LeaseId lease) mutable {
    ++revision;
    cache.apply({{type, {key, text, revision, revision, 1, lease}, std::nullopt}}, 5'000);
    cache.refresh(5'000);
    return cache.problems();
  };
  EXPECT_EQ(problems_after(Event::Type::put, value, 0), 1);
  EXPECT_EQ(problems_after(Event::Type::put, "?", 7), 1);
  EXPECT_EQ(problems_after(Event::Type::put, value, 7), 0);
  EXPECT_EQ(cache.findings().at(0).silence.value().reason, "a\nb");
  EXPECT_EQ(problems_after(Event::Type::erase, "", 0), 1);
  EXPECT_EQ(problems_after(Event::Type::put, value, 7), 0);
  cache.refresh(1'000'000'000);
  EXPECT_EQ(cache.problems(), 0);
  cache.set_cluster(
      {.members = {{.role = MemberState::Role::leader, .is_etcd = true}}, .has_leader = true});
  cache.refresh(3'000'000);
  EXPECT_EQ(cache.problems(), 0);
  cache.refresh(4'000'000);
  EXPECT_EQ(cache.problems(), 1);
}

TEST(Silences, AConsoleActionShowsItsEquivalentCommand) {
  Action action{.kind = Action::Kind::silence, .key = "+silence/jobs/-x/failed", .value = "2h"};
  action.reason = "known";
  EXPECT_THAT(command_of(action), ElementsAre("silence", "add", "--duration", "2h", "--reason",
                                              "known", "--", "job", "-x", "failed"));
  action.value = "400d";
  EXPECT_FALSE(guard_of(action));
  EXPECT_FALSE(guard_of({.kind = Action::Kind::unsilence, .key = "+svc/web/a/instance"}));
}

}  // namespace
}  // namespace conclave::console
