// What the console decides: what needs attention, who may look and act, and what guards an action.

#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "conclave/base/os/this_machine.h"
#include "conclave/console/acting/action.h"
#include "conclave/console/acting/carry_out.h"
#include "conclave/console/reading/left_drains.h"
#include "conclave/console/reading/permissions.h"
#include "conclave/console/reading/state_cache.h"
#include "conclave/console/serving/access.h"
#include "conclave/console/serving/page_text.h"

namespace conclave::console {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

// "!name kind" for a problem, "name kind" for a notice.
std::vector<std::string> briefly(const std::vector<Finding>& findings) {
  std::vector<std::string> lines;
  lines.reserve(findings.size());
  for (const Finding& one : findings) {
    lines.emplace_back(one.is_problem ? "!" : "").append(one.name).append(" ").append(one.kind);
  }
  return lines;
}

TEST(Findings, OfMembers) {
  using Role = MemberState::Role;
  etcdserverpb::StatusResponse stalled;
  for (const char* error :
       {"stalled: its disk hangs", "etcdserver: no leader", "memberID:7 alarm:NOSPACE "})
    stalled.add_errors(error);
  StoreState now;
  now.cluster.members = {
      {.name = "a", .role = Role::follower, .lag = 9'000},
      {.name = "b", .role = Role::unreachable},
      {.name = "c", .role = Role::unknown},
      {.name = "d", .role = Role::follower, .size_bytes = 80, .quota_bytes = 100},
      {.name = "e", .role = Role::follower, .size_bytes = 95, .quota_bytes = 100},
      {.name = "f", .role = Role::learner, .size_bytes = 1, .errors = {{.text = "full"}}}};
  EXPECT_THAT(briefly(findings_of(now)), ElementsAre("! no_leader", "!b unreachable", "!e space",
                                                     "!f alarm", "a lagging", "d space"));
  now.cluster = {.members = {{.name = "c", .role = Role::unknown}}};
  EXPECT_THAT(findings_of(now), IsEmpty());
  now.cluster = {
      .members = {{.name = "a", .role = Role::leader, .errors = client::own_errors(stalled)},
                  {.name = "b", .role = Role::follower, .warnings = {"it expires"}}},
      .has_leader = true};
  now.error = Error{Errc::unavailable, "no answer"};
  EXPECT_THAT(briefly(findings_of(now)), ElementsAre("! unavailable", "!a stalled", "!b warning"));
}

TEST(Findings, OfRevocationsAndOfAKeyInTheCaFile) {
  StoreState now;
  now.cluster = {
      .members = {{.name = "a", .role = MemberState::Role::leader},
                  {.name = "b", .role = MemberState::Role::follower, .lacking_revocations = 1}},
      .has_leader = true,
      .ca_file_with_key = "ca.pem"};
  EXPECT_THAT(briefly(findings_of(now)), ElementsAre("! ca_key", "!b revocation"));
}

TEST(Findings, OfAMemberThatAloneHasNoRaftLeader) {
  using Role = MemberState::Role;
  StoreState now;
  now.cluster = {.members = {{.name = "a", .role = Role::leader},
                             {.name = "b", .role = Role::follower, .knows_leader = false}},
                 .has_leader = true};
  EXPECT_THAT(briefly(findings_of(now)), ElementsAre("!b cut_off"));
  now.cluster.members = {{.role = MemberState::Role::leader}, {.role = MemberState::Role::leader}};
  EXPECT_THAT(briefly(findings_of(now)), ElementsAre("! several_leaders"));
}

TEST(Findings, OfRolloutsTellAPauseFromAStopAndEndWithSuccess) {
  RolloutState state;
  const auto findings = [&state] {
    StoreState now;
    now[Section::rollouts]["os"] = summarize(RolloutRecord{state}, 0);
    return findings_of(now);
  };
  state.obstacles = {
      {RolloutReason::paused}, {RolloutReason::window_closed}, {RolloutReason::full}};
  EXPECT_THAT(briefly(findings()), ElementsAre("os paused"));
  state.obstacles.push_back({RolloutReason::stopped});
  state.hosts = {{.id = "a", .state = RolloutHost::State::overdue},
                 {.id = "b", .state = RolloutHost::State::overdue}};
  EXPECT_THAT(briefly(findings()), ElementsAre("!os stopped", "!os overdue", "os paused"));
  EXPECT_TRUE(findings()[1].text.starts_with("a and 1 more are overdue; if it was re-imaged"));
  state.outcome = RolloutState::Outcome::succeeded;
  EXPECT_THAT(briefly(findings()), ElementsAre("os paused")) << "the next version inherits it";
  state.obstacles.erase(state.obstacles.begin());
  EXPECT_THAT(findings(), IsEmpty());
}

TEST(Findings, OfJobsGoByTheNewestRun) {
  using State = JobRun::State;
  StoreState now;
  const auto add = [&now](const char* name, std::vector<JobRun> runs) {
    now[Section::jobs][name] = summarize(JobRecord{std::move(runs)});
  };
  add("dead", {{.state = State::died}, {.state = State::succeeded}});
  add("mended", {{.state = State::succeeded}, {.state = State::failed}});
  add("running", {{.state = State::running}});
  add("slow", {{.state = State::running, .left_out = 1}});
  EXPECT_THAT(briefly(findings_of(now)), ElementsAre("!dead failed", "!slow overdue"));
}

Event put_at(std::int64_t revision, const std::string& key, const std::string& value,
             LeaseId lease = 0) {
  return {Event::Type::put, {key, value, revision, revision, 1, lease}, std::nullopt};
}

Event erase_at(std::int64_t revision, const std::string& key) {
  return {Event::Type::erase, {key, "", 0, revision}, std::nullopt};
}

TEST(StateCache, KeepsNoValueOfDataOrCheckpoints) {
  StateCache cache;
  cache.apply({put_at(2, "data/1", "large"), put_at(3, "data/node-7", "large", 7),
               put_at(4, "+sem/s/c/id", "large"), put_at(5, "deploy/7", "", 7)},
              1);
  cache.refresh(1);
  EXPECT_THAT(cache.keys().values, ElementsAre(testing::Key("deploy/7")));
  EXPECT_THAT(cache.state()[Section::locks], ElementsAre(testing::Key("deploy")));
  cache.apply({put_at(6, "deploy/7", "overwritten without its lease")}, 2);
  cache.refresh(2);
  EXPECT_THAT(cache.state()[Section::locks], IsEmpty());
}

TEST(StateCache, AHoldBeginsWhenItIsSeenToAndNotWithItsWait) {
  const std::string waits_since_3 = HolderInfo{"", "a", 1, 3}.encode();
  KeyCache keys{.revision = 4};
  for (const Event& one : {put_at(2, "ours/7+lock-1", waits_since_3, 7),
                           put_at(3, "ours/7+lock-2", waits_since_3, 7), put_at(4, "go/7", "", 7)})
    keys.values[one.kv.key] = one.kv;
  StateCache cache;
  const auto holds = [&cache](const char* name) {
    return cache.state()[Section::locks].at(name).as<LockRecord>().held_since_ms;
  };
  cache.load(keys);
  cache.refresh(100);
  EXPECT_THAT(holds("ours"), ElementsAre(testing::Pair(2, 3)));
  EXPECT_THAT(holds("go"), ElementsAre(testing::Pair(4, 0)));
  cache.apply({erase_at(5, "ours/7+lock-1"), put_at(6, "new/7", "", 7), put_at(7, "go/8", "", 8)},
              200);
  cache.refresh(200);
  cache.set_expiries({{7, 9'000}});
  cache.load(cache.keys());
  cache.refresh(300);
  EXPECT_THAT(holds("ours"), ElementsAre(testing::Pair(3, 200)));
  EXPECT_THAT(holds("new"), ElementsAre(testing::Pair(6, 200)));
  EXPECT_THAT(holds("go"), ElementsAre(testing::Pair(4, 0)));
}

TEST(StateCache, NotesEachTermAlsoWithinOneBatch) {
  StateCache cache;
  cache.apply({put_at(2, "e/a", "A", 10), put_at(3, "e/b", "B", 11), put_at(4, "e/c", "C", 12)}, 1);
  cache.refresh(1);
  cache.apply({erase_at(5, "e/a"), erase_at(6, "e/b")}, 2);
  cache.refresh(2);
  const auto term = [](const char* value, std::int64_t ended_ms) {
    return testing::AllOf(testing::Field(&TermRecord::leader, value),
                          testing::Field(&TermRecord::ended_ms, ended_ms));
  };
  EXPECT_THAT(cache.state()[Section::elections].at("e").as<ElectionRecord>().terms,
              ElementsAre(term("A", 2), term("B", 2), term("C", 0)));
}

TEST(StateCache, WhatHasVanishedIsVacantForAnHourOrAsLongAsItIsExpected) {
  StateCache cache({.services = {"db"}});
  cache.load({});
  cache.apply({put_at(2, "e/a", "A", 10), put_at(3, "+svc/web/a/instance", "address=a:1\n"),
               put_at(4, "+svc/gone/a/override", "weight=1\n")},
              1);
  cache.refresh(1);
  EXPECT_THAT(briefly(cache.findings()), ElementsAre("!db no_instance"));
  cache.load({});  // the store was wiped
  cache.refresh(5);
  EXPECT_THAT(briefly(cache.findings()),
              ElementsAre("!db no_instance", "!web no_instance", "e no_leader"));
  cache.refresh(4 + StateCache::kVacancyMs);
  EXPECT_EQ(cache.findings().size(), 3U);
  EXPECT_TRUE(cache.refresh(5 + StateCache::kVacancyMs));
  EXPECT_THAT(briefly(cache.findings()), ElementsAre("!db no_instance"));
}

TEST(StateCache, ADrainWithoutAPermitIsAProblemIfThePermitIsVisible) {
  const std::string permit = "+rollout/os/s/h/a";
  const std::vector<Event> drained{
      put_at(2, "+svc/web/a/instance", "address=a:1\n"),
      put_at(3, "+svc/web/b/instance", "address=b:1\n"),
      put_at(4, "+svc/web/a/override", "status=draining\nhost=a\nowner=rollout os/a\n")};
  StateCache cache;
  cache.apply(drained, 1);
  cache.apply({put_at(5, permit, "token=t\nround=1\nattempt=1\nsince_ms=1\ndrain_host=a\n")}, 1);
  cache.refresh(1);
  EXPECT_THAT(cache.findings(), IsEmpty());
  cache.apply({erase_at(6, permit)}, 2);
  cache.refresh(2);
  EXPECT_THAT(briefly(cache.findings()), ElementsAre("!web left_drained"));
  cache.apply(
      {put_at(7, "db/a", "A", 10), put_at(8, "+elect/db/s/drain/1", drained.back().kv.value)}, 3);
  cache.refresh(3);
  EXPECT_THAT(briefly(cache.findings()), ElementsAre("!db left_drained", "!web left_drained"));

  StateCache limited;
  limited.load({.visibility = {.reads = {KeyRange::of_prefix("+svc/")}}});
  limited.apply(drained, 1);
  limited.refresh(1);
  EXPECT_THAT(briefly(limited.findings()), ElementsAre("web unknown"));
}

TEST(Findings, NameOnlyADrainedInstanceThatHasNoSuccessor) {
  const std::string drain = "status=draining\nhost=a\nowner=rollout os/a\n";
  StateCache cache;
  cache.apply({put_at(2, "+svc/admin/old/override", drain),
               put_at(3, "+svc/admin/new/instance", "address=a:1\n"),
               put_at(4, "+svc/web/old/override", drain),
               put_at(5, "+svc/web/elsewhere/instance", "address=b:2\n")},
              1);
  RolloutState stopped;
  stopped.obstacles = {{RolloutReason::stopped}};
  StoreState now;
  now[Section::rollouts]["os"] = summarize(RolloutRecord{stopped}, 0);
  const std::vector<Finding> found = find_left_drains(cache.keys(), now);
  ASSERT_EQ(found.size(), 1U);
  EXPECT_THAT(found[0].text, testing::EndsWith("conclave override web old --clear"));

  cache.apply({put_at(6, "+svc/web/new/instance", "address=a:2\n")}, 2);
  EXPECT_THAT(find_left_drains(cache.keys(), now), IsEmpty());
}

TEST(Findings, OfCandidatesThatCouldNotTakeOver) {
  ElectionStatus status{.candidates = {{}}, .leader_acts = true};
  status.candidates[0].contender.position = 1;
  const auto findings = [&status] {
    ElectionRecord election;
    election.update(status, 1);
    StoreState now;
    now[Section::elections]["db"] = summarize(std::move(election));
    return briefly(findings_of(now));
  };
  status.absent = {{}};
  EXPECT_THAT(findings(), ElementsAre("db absent"));
  status.absent[0].position = 7;
  status.aside = {{.hindrance = "not healthy"}};
  status.aside[0].contender.position = 0;
  EXPECT_THAT(findings(), ElementsAre("!db absent", "!db unfit"));
  status.pause.emplace();
  EXPECT_THAT(findings(), ElementsAre("db paused", "db absent", "db unfit"));
}

TEST(Permissions, RangesThatTouchCountAsOne) {
  const std::string zero(1, '\0');
  EXPECT_THAT(merged({{"c", "d"}, {"a", "b"}, {"b", "c"}, {"z", "y"}, {"x", ""}, {"y", "z"}}),
              ElementsAre(KeyRange{"a", "d"}, KeyRange{"x", ""}));
  const Permissions permissions{{KeyRange::of_request(zero, zero)},
                                {KeyRange::of_prefix("a/"), KeyRange::of_request("b/", "")}};
  EXPECT_TRUE(permissions.reads_everything());
  EXPECT_TRUE(permissions.may_change("a/"));
  EXPECT_TRUE(permissions.may_change("a/b/"));
  EXPECT_FALSE(permissions.may_change("a"));
  EXPECT_FALSE(permissions.may_change("b/"));
}

TEST(Scope, IncludesTheEntriesOfItsElectionsAndLimitsBrowsing) {
  const auto has = [](const KeyRanges& ranges, const char* key) {
    return covers(ranges, KeyRange::of_request(key, ""));
  };
  const Scope scope{{"db/", "+svc/web/"}, {{"db/config/", "other/"}}};
  for (const char* key :
       {"db/7", "+elect/db/s/ready", "+elect/db%2fa/s/ready", "+svc/web/a/instance"}) {
    EXPECT_TRUE(has(scope.ranges(), key)) << key;
  }
  for (const char* key : {"db2/7", "+elect/db2/s/ready", "+svc/mail/a/instance", "other/x"}) {
    EXPECT_FALSE(has(scope.ranges(), key)) << key;
    EXPECT_FALSE(has(scope.browsable_without_login(), key)) << key;
  }
  EXPECT_TRUE(has(scope.browsable_without_login(), "db/config/a"));
  EXPECT_TRUE(has(scope.browsable_without_login(), "+svc/web/a/instance"));
  EXPECT_FALSE(has(scope.browsable_without_login(), "db/password"));

  const KeyRanges own = Scope{{}, std::vector<std::string>()}.browsable_without_login();
  for (const char* key :
       {"+elect/a", "+missing/a", "+once/a", "+rollout/a", "+sem/a", "+shards/a", "+svc/a"}) {
    EXPECT_TRUE(has(own, key)) << key;
  }
  for (const char* key : {"+mirror/a", "+other/a", "a"}) EXPECT_FALSE(has(own, key)) << key;
}

TEST(Action, WarnsIfAServiceWouldHaveNoInstanceLeft) {
  using Kind = Action::Kind;
  StateCache cache;
  cache.apply({put_at(2, "+svc/db/a/instance", "address=one:1\n"),
               put_at(3, "+svc/db/b/instance", "address=two:1\nstatus=down\n"),
               put_at(4, "+svc/web/a/instance", "address=one:2\n"),
               put_at(5, "+svc/web/b/instance", "address=one:3\n"),
               put_at(6, "+svc/master/leader/instance", "address=two:2\n", 7)},
              1);
  cache.refresh(1);
  const auto warning = [&cache](const Action& action) {
    return warning_for(cache.state(), cache.keys(), action);
  };
  EXPECT_THAT(warning({Kind::drain, "db", "a"}), testing::HasSubstr("last instance of db "));
  EXPECT_THAT(warning({Kind::set_weight, "db", "a", "", "0"}), testing::HasSubstr("of db "));
  EXPECT_THAT(warning({Kind::drain_host, "one"}), testing::HasSubstr("of db, web "));
  EXPECT_EQ(warning({Kind::set_weight, "db", "a", "", "1"}), "");
  EXPECT_EQ(warning({Kind::drain, "db", "b"}), "");
  EXPECT_EQ(warning({Kind::drain, "web", "a"}), "");
  EXPECT_THAT(warning({Kind::drain_host, "two"}), testing::StartsWith("master still gets requests"))
      << "an election's entry is left alone";
  EXPECT_THAT(warning({Kind::drain, "master", "leader"}), testing::HasSubstr("of master "));
}

TEST(Action, WarnsIfARestoreEndsARolloutsDrain) {
  using Kind = Action::Kind;
  StateCache cache;
  cache.apply({put_at(2, "+svc/web/a/instance", "address=one:1\n"),
               put_at(3, "+svc/web/a/override", "status=draining\nhost=one\nowner=rollout os/a\n"),
               put_at(4, "+svc/web/b/instance", "address=two:1\n"),
               put_at(5, "+svc/web/b/override", "status=draining\nhost=two\n")},
              1);
  cache.refresh(1);
  const auto warning = [&cache](const Action& action) {
    return warning_for(cache.state(), cache.keys(), action);
  };
  EXPECT_THAT(warning({Kind::clear_host, "one"}), testing::HasSubstr("rollout os, which ends"));
  EXPECT_THAT(warning({Kind::clear, "web", "a"}), testing::HasSubstr("rollout os, which ends"));
  EXPECT_EQ(warning({Kind::clear_host, "two"}), "");
  EXPECT_EQ(warning({Kind::clear, "web", "b"}), "");
}

TEST(Action, AHostsNameStandsForAllItsInstancesAndAnAddressForThoseThatHaveIt) {
  const auto on = [](const std::string& host, const std::string& address) {
    return "address=" + address + ":80\nown_address=1\nhost_name=" + host + "\n";
  };
  StateCache cache;
  cache.apply({put_at(2, "+svc/api/a/instance", on("web-1.east", "10.0.0.1")),
               put_at(3, "+svc/web/b/instance", on("web-1.east", "192.168.0.1")),
               put_at(4, "+svc/web/c/instance", on("web-1.west", "10.0.0.2")),
               put_at(5, "+svc/web/d/instance", on("web-2.west", "10.0.0.3"))},
              1);
  CachedStore store(cache.keys());
  const auto ids = [&store](const std::string& host) {
    const Result<HostTarget> target = find_target(store, host);
    if (!target) return target.error().message;
    std::string all;
    for (const InstanceName& name : target->instances) all += name.id;
    return all;
  };
  EXPECT_EQ(ids("WEB-1.east."), "ab");
  EXPECT_EQ(ids("192.168.0.1"), "b");
  EXPECT_EQ(ids("web-2"), "d");
  EXPECT_EQ(ids("web-3"), "");
  EXPECT_THAT(ids("web-1"), testing::HasSubstr("ambiguous"));
  EXPECT_THAT(ids("web-2:80"), testing::HasSubstr("is no host"));
}

TEST(Access, ActionsNeedLoopbackOrALoginOrAConsent) {
  EXPECT_EQ(action_refusal({}, false), "");
  EXPECT_NE(action_refusal({.listens_on_loopback = false}, false), "");
  EXPECT_EQ(action_refusal({.listens_on_loopback = false}, true), "");
  EXPECT_EQ(action_refusal({.listens_on_loopback = false, .allows_anonymous = true}, false), "");
  EXPECT_NE(action_refusal({.read_only = true}, true), "");
  for (const char* host : {"localhost", "127.0.0.2", "::1", "0::1"}) {
    EXPECT_TRUE(is_loopback(host)) << host;
  }
  for (const char* host : {"0.0.0.0", "::", "127.example"}) EXPECT_FALSE(is_loopback(host)) << host;
}

TEST(Access, HostAndOriginMustBeTheConsolesOwn) {
  const AccessRules rules{{"Ops-1"}, {normal_origin(" HTTPS://Ops.Example:443/path").value()}};
  const auto status = [&rules](http::Fields headers) {
    const auto refusal = cross_site_refusal(rules, {"GET", "/api/page", {}, std::move(headers)});
    return refusal ? refusal->status : 200;
  };
  for (const char* host : {"localhost:1", "[::1]:2390", "10.0.0.1", "ops-1:2390", "ops.example"}) {
    EXPECT_EQ(status({{"host", host}}), 200) << host;
  }
  for (const char* host : {"", "[", "localhost.example", "127.0.0.1.example", "x.ops.example"}) {
    EXPECT_EQ(status({{"host", host}}), 421) << host;
  }
  for (const char* origin : {"http://localhost:1", "https://ops.example"}) {
    EXPECT_EQ(status({{"host", "localhost:1"}, {"origin", origin}}), 200) << origin;
  }
  for (const char* origin : {"", "null", "http://localhost:2", "http://ops.example"}) {
    EXPECT_EQ(status({{"host", "localhost:1"}, {"origin", origin}}), 403) << origin;
  }
  for (const char* url : {"ops.example", "https://", "https://*.example", "ftp://a"}) {
    EXPECT_FALSE(normal_origin(url)) << url;
  }
}

TEST(Action, NeedsItsGuardAndAGoodValue) {
  using Kind = Action::Kind;
  EXPECT_TRUE(guard_of({Kind::break_lock, "a", "", "a/7", "", "", {5}}));
  EXPECT_FALSE(guard_of({Kind::break_lock, "a", "", "a/7", "", "", {}}));
  EXPECT_FALSE(guard_of({Kind::break_lock, "a", "", "a/7", "", "", {0}}));
  EXPECT_FALSE(guard_of({Kind::break_lock, "a", "", "other/7", "", "", {5}}));
  EXPECT_TRUE(guard_of({Kind::set_weight, "web", "a", "", "256", "", {5, 0}}));
  EXPECT_TRUE(guard_of({Kind::clear, "web", "stopped", "", "", "", {0, 5}}));
  EXPECT_FALSE(guard_of({Kind::clear, "web", "stopped", "", "", "", {0, 0}}));
  for (const char* weight : {"", "257", "-1", "1.5", "99999999999999999999"}) {
    EXPECT_FALSE(guard_of({Kind::set_weight, "web", "a", "", weight, "", {5, 0}})) << weight;
  }
}

// A store in which the instance changes between the look at the guard and the write.
class RacingStore final : public PartialStore {
 public:
  explicit RacingStore(Executor& executor) : PartialStore(executor) {}

  void get(Get, Instant, Done<GetResult> done) override { done(GetResult{}); }
  void txn(Txn txn, Instant, Done<TxnResult> done) override {
    TxnResult result{.revision = 9, .succeeded = is_read_only(txn), .results = {}};
    GetResult changed;
    changed.kvs = {{.mod_revision = 9}};
    if (!result.succeeded) result.results.assign(txn.failure.size(), changed);
    compares = std::move(txn.compares);
    done(std::move(result));
  }

  std::vector<Compare> compares;
};

TEST(Action, ItsGuardIsPartOfTheTransactionThatWrites) {
  const KeyCache nothing;
  RacingStore store(CachedStore(nothing).executor());
  std::string warning;
  const Result<void> done =
      carry_out(store, {Action::Kind::drain, "web", "a", "", "", "", {5, 0}}, warning);
  ASSERT_FALSE(done);
  EXPECT_EQ(done.error(), changed_meanwhile());
  EXPECT_THAT(store.compares,
              testing::Contains(testing::AllOf(testing::Field(&Compare::key, "+svc/web/a/instance"),
                                               testing::Field(&Compare::number, 5))));
}

TEST(PageText, AnyBytesComeBack) {
  EXPECT_EQ(page_text("größe\n"), "größe\n");
  EXPECT_EQ(page_text("\xff"), "\U0010feff");
  for (const char* bytes : {"\xff\x80", "\U0010feff", "a\xf4\x8f\xbb", "\xc3", "\xed\xa0\x80"}) {
    EXPECT_EQ(bytes_of_page_text(page_text(bytes)), bytes);
  }
}

}  // namespace
}  // namespace conclave::console
