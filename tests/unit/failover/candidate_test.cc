#include "conclave/failover/candidate.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <optional>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <thread>
#include <variant>
#include <vector>

#include <gtest/gtest.h>
#include <unistd.h>

#include "conclave/base/os/stop.h"
#include "conclave/election/leader_cache.h"
#include "conclave/election/leader_state.h"
#include "conclave/failover/candidate/candidate_machine.h"
#include "conclave/failover/host/running_mark.h"
#include "conclave/failover/stored/entries.h"
#include "conclave/failover/summary.h"
#include "conclave/session/store_calls.h"

#include "tests/support/local_store.h"
#include "tests/support/process.h"

namespace conclave {
namespace {

using test::wait_until;

class CandidateTest : public ::testing::Test {
 protected:
  // Returns once it has a place in the queue.
  Candidate stand(const std::string& value, CandidateOptions options = {}) {
    Candidate candidate = Candidate::start(store_, "db", value, std::move(options)).value();
    EXPECT_TRUE(wait_until([&] {
      const QueueState queue = Election::list(store_, "db").value();
      return !queue.contenders.empty() && queue.contenders.back().value == value;
    }));
    return candidate;
  }
  static bool comes_to_lead(const Candidate& candidate) {
    return wait_until([&] { return candidate.leads(); });
  }
  bool loses_state_key() {
    return wait_until(
        [&] { return session::read(store_, {.key = "+elect/db/state"}).value().kvs.empty(); });
  }

  test::LocalStore store_;
};

// Options whose function counts its calls, and works until the term is over.
CandidateOptions working(std::atomic<int>& begun, std::atomic<int>& ended) {
  return {.session = {.ttl = std::chrono::seconds(2)},
          .while_leading = [&](const Leadership&, const std::stop_token& over) -> Result<void> {
            ++begun;
            sleep_for(std::chrono::hours(1), over);
            ++ended;
            return {};
          }};
}

TEST_F(CandidateTest, TheSuccessorWaitsUntilTheLeadersFunctionHasReturned) {
  for (const bool hands_over : {false, true}) {
    std::atomic<bool> is_running = false;
    std::promise<bool> overlaps;
    const auto slow = [&](const Leadership& term, const std::stop_token& over) -> Result<void> {
      is_running = true;
      sleep_for(std::chrono::hours(1), over);
      std::this_thread::sleep_for(std::chrono::milliseconds(300));
      EXPECT_TRUE(term.txn().then(Put{.key = "last", .value = "words"}).commit());
      is_running = false;
      return {};
    };
    const auto next = [&](const Leadership&, const std::stop_token& over) -> Result<void> {
      overlaps.set_value(is_running);
      sleep_for(std::chrono::hours(1), over);
      return {};
    };
    Candidate a = stand("a", {.while_leading = slow});
    ASSERT_TRUE(wait_until([&] { return is_running.load(); }));
    const Candidate b = stand("b", {.while_leading = next});
    EXPECT_TRUE(hands_over ? Election::step_down(store_, "db").has_value() : a.close().has_value());
    EXPECT_FALSE(overlaps.get_future().get());
    EXPECT_TRUE(a.close());
  }
}

TEST_F(CandidateTest, ItsTermSaysWhyItRefusesCommitAndRelease) {
  std::promise<Error> refusal;
  const auto lead = [&](const Leadership& term, const std::stop_token& over) -> Result<void> {
    refusal.set_value(term.txn().commit_and_release().error());
    sleep_for(std::chrono::hours(1), over);
    return {};
  };
  const Candidate a = stand("a", {.while_leading = lead});
  EXPECT_TRUE(refusal.get_future().get().message.contains("not for a Candidate's term"));
  EXPECT_TRUE(a.leads());
}

TEST_F(CandidateTest, ItCampaignsAgainAfterAReturnAnErrorAndAnException) {
  std::vector<Fence> fences;
  std::vector<std::string> troubles;
  std::atomic<int> terms = 0;
  const auto lead = [&](const Leadership& term, const std::stop_token& over) -> Result<void> {
    fences.push_back(term.fence());
    if (++terms == 2) return Error{Errc::io, "no disk"};
    if (terms == 3) throw std::runtime_error("a bug");
    if (terms == 4) sleep_for(std::chrono::hours(1), over);
    return {};
  };
  const Instant began = BootClock::now();
  const auto note = [&](const Error& error) { troubles.push_back(error.message); };
  Candidate a =
      Candidate::start(store_, "db", "a", {.while_leading = lead, .on_trouble = note}).value();
  ASSERT_TRUE(wait_until([&] { return terms == 4; }));
  EXPECT_GE(BootClock::now() - began, std::chrono::seconds(3));
  EXPECT_TRUE(a.close());
  EXPECT_EQ(std::ranges::adjacent_find(fences, std::greater_equal<>()), fences.end());
  EXPECT_EQ(troubles, (std::vector<std::string>{"no disk", "while_leading has thrown: a bug"}));
  EXPECT_EQ(Election::history(store_, "db").value().at(0).reason, "quit");
}

TEST_F(CandidateTest, AFunctionThatReturnsLetsTheNextCandidateLead) {
  std::stop_source done;
  const auto lead = [&](const Leadership&, const std::stop_token& over) -> Result<void> {
    sleep_for(std::chrono::hours(1), EitherStop(over, done.get_token()).token());
    return {};
  };
  const Candidate a = stand("a", {.while_leading = lead});
  ASSERT_TRUE(comes_to_lead(a));
  const Candidate b = stand("b");
  done.request_stop();
  EXPECT_TRUE(comes_to_lead(b));
  EXPECT_TRUE(wait_until([&] { return Election::list(store_, "db")->contenders.size() == 2; }));
}

TEST_F(CandidateTest, TheFunctionRunsAgainAfterAnOutageAndAfterALostSession) {
  std::atomic<int> begun = 0;
  std::atomic<int> ended = 0;
  store_.set_away(true);
  const Candidate a = Candidate::start(store_, "db", "a", working(begun, ended)).value();
  store_.set_away(false);
  ASSERT_TRUE(wait_until([&] { return begun == 1; }));
  store_.expire(Election::leader(store_, "db").value().value().lease);
  ASSERT_TRUE(wait_until([&] { return begun >= 2; }));
  store_.set_away(true);
  ASSERT_TRUE(wait_until([&] { return ended == begun; }));
  store_.set_away(false);
  EXPECT_TRUE(wait_until([&] { return begun == ended + 1; }));
}

TEST_F(CandidateTest, TheBestHealthyCandidateFollowsALeader) {
  Candidate a = stand("a");
  ASSERT_TRUE(comes_to_lead(a));
  const Candidate b = stand("b", {.priority = 1});
  const Candidate c = stand("c", {.priority = 9});
  EXPECT_TRUE(a.leads());
  a.set_healthy(false);
  EXPECT_TRUE(comes_to_lead(c));
  EXPECT_FALSE(a.leads());
  const auto all = Election::list_all(store_).value();
  ASSERT_EQ(all.size(), 1U);
  EXPECT_EQ(all[0].candidates.at(0).priority, 9);
}

TEST_F(CandidateTest, AMastersStateEndsWithItsTermAndItsValueStays) {
  const LeaderCache slave = LeaderCache::open(store_, "db").value();
  const auto sees = [&](const std::string& value, const std::optional<std::string>& state) {
    return wait_until([&] {
      const LeaderView view = slave.view();
      return view.leader && view.leader->value == value && view.state == state;
    });
  };
  const auto promote = [](const Leadership& term, const std::stop_token&) {
    return term.publish("loading");
  };
  const Candidate a = stand("a", {.on_leader = promote});
  ASSERT_TRUE(comes_to_lead(a));
  EXPECT_TRUE(sees("a", "loading"));
  std::atomic<int> follows = 0;
  const Candidate b = stand("b", {.on_follower = [&](const Leader&) { ++follows; }});
  ASSERT_TRUE(wait_until([&] { return follows == 1; }));
  EXPECT_EQ(b.publish("mine").error().code, Errc::not_held);
  EXPECT_TRUE(a.publish("ready"));
  EXPECT_TRUE(sees("a", "ready"));
  EXPECT_TRUE(Election::status(store_, "db").value().strays.empty());

  EXPECT_EQ(Election::hand_over(store_, "db", "b").value().former.value, "a");
  EXPECT_EQ(a.publish("late").error().code, Errc::not_held);
  EXPECT_TRUE(sees("b", std::nullopt));
  EXPECT_TRUE(loses_state_key());
  EXPECT_EQ(follows, 1) << "a state is no news for a follower";
  for (const Candidate* one : {&a, &b}) {
    std::promise<bool> published;
    one->async_publish("ready too", {},
                       [&](const Result<void>& done) { published.set_value(done.has_value()); });
    EXPECT_EQ(published.get_future().get(), one == &b);
  }
  EXPECT_TRUE(sees("b", "ready too"));
}

TEST_F(CandidateTest, APausedLeadersStateOutlastsItsProcess) {
  const auto state = [&] { return LeaderCache::open(store_, "db").value().view().state; };
  Candidate first = stand("a", {.service_outlives_process = true});
  ASSERT_TRUE(comes_to_lead(first));
  const Leader leader = Election::leader(store_, "db").value().value();
  // Another process may have counted further than this one.
  ASSERT_TRUE(session::commit(store_, election::state_write({leader.key, leader.fence},
                                                            leader.lease, 1'000'000, "before")));
  ASSERT_TRUE(Election::pause(store_, "db"));
  EXPECT_EQ(first.publish("during").error().code, Errc::not_held);
  ASSERT_TRUE(first.close());
  EXPECT_EQ(state(), "before");

  const Candidate second = stand("a", {.service_outlives_process = true});
  ASSERT_TRUE(
      wait_until([&] { return Election::status(store_, "db")->pause.value().leader_runs; }));
  ASSERT_TRUE(Election::resume(store_, "db"));
  ASSERT_TRUE(comes_to_lead(second));
  EXPECT_EQ(state(), "before");
  EXPECT_TRUE(second.publish("after"));
  EXPECT_EQ(state(), "after");
}

TEST_F(CandidateTest, AStateThatHasOutlastedAPauseIsDeletedWhenItsTermEnds) {
  for (const bool restarts : {false, true}) {
    Candidate leader = stand("a", {.service_outlives_process = true});
    ASSERT_TRUE(comes_to_lead(leader));
    ASSERT_TRUE(leader.publish("ready"));
    ASSERT_TRUE(Election::pause(store_, "db"));
    if (restarts) {
      ASSERT_TRUE(leader.close());
      leader = stand("a", {.service_outlives_process = true});
      ASSERT_TRUE(
          wait_until([&] { return Election::status(store_, "db")->pause.value().leader_runs; }));
    }
    ASSERT_TRUE(Election::resume(store_, "db"));
    ASSERT_TRUE(comes_to_lead(leader));
    EXPECT_EQ(LeaderCache::open(store_, "db").value().view().state, "ready");
    leader.set_healthy(false);
    EXPECT_TRUE(loses_state_key());
  }
}

TEST_F(CandidateTest, AHandOverGoesPastThoseAheadAndIsToldToTheFormerLeader) {
  std::atomic<bool> follows_c = false;
  const Candidate a =
      stand("a", {.on_follower = [&](const Leader& leader) { follows_c = leader.value == "c"; }});
  ASSERT_TRUE(comes_to_lead(a));
  const Candidate b = stand("b", {.priority = 5});
  const Candidate c = stand("c");
  EXPECT_EQ(Election::hand_over(store_, "db", "x").error().code, Errc::not_found);
  EXPECT_EQ(Election::hand_over(store_, "db", "c").value().former.value, "a");
  EXPECT_TRUE(c.leads());
  EXPECT_TRUE(wait_until([&] { return follows_c.load(); }));
}

TEST_F(CandidateTest, AFinishedElectionKeepsKeysForEverOnlyIfTheyCouldDecideSomething) {
  const auto run_to_end = [&](const std::string& name, const CandidateOptions& options) {
    const Candidate first = Candidate::start(store_, name, "a", options).value();
    ASSERT_TRUE(comes_to_lead(first));
    const Candidate second = Candidate::start(store_, name, "b", options).value();
    ASSERT_TRUE(wait_until([&] { return Election::list(store_, name)->contenders.size() == 2; }));
  };
  const auto lasting_keys = [&] {
    const GetResult all = session::read(store_, {.key = "+elect/", .range_end = "+elect0"}).value();
    return std::ranges::count(all.kvs, 0, &KeyValue::lease);
  };
  for (std::size_t terms = 1; terms <= 2; ++terms) {
    run_to_end("job", {.on_demote = [] { return Result<void>(); }});
    EXPECT_EQ(lasting_keys(), 0);
    EXPECT_EQ(Election::history(store_, "job").value().size(), terms);
  }
  run_to_end("data", {.read_position = [] { return Result<std::int64_t>(7); }});
  run_to_end("owed", {.on_demote = [] { return Result<void>(Error{Errc::io, "no"}); }});
  const std::vector<ElectionStatus> finished = Election::list_finished(store_).value();
  ASSERT_EQ(finished.size(), 2U);
  for (const ElectionStatus& election : finished) {
    for (const CandidateStatus& absent : election.absent) {
      EXPECT_EQ(Election::forget(store_, election.name, absent.contender.value).value(), 1);
    }
  }
  EXPECT_EQ(lasting_keys(), 0);
}

std::string free_address() {
  return "127.0.0.1:" + std::to_string(test::free_port());
}

TEST_F(CandidateTest, InFailsafeModeALeaderOutlastsTheStoreAndItsLease) {
  std::atomic<const Leadership*> latest = nullptr;
  std::atomic<int> demotions = 0;
  CandidateOptions options{.session = {.ttl = std::chrono::seconds(5)},
                           .failsafe_address = free_address()};
  options.on_leader = [&](const Leadership& term, const std::stop_token&) {
    latest = &term;
    return Result<void>();
  };
  options.on_demote = [&] {
    ++demotions;
    return Result<void>();
  };
  const Candidate a = stand("a", options);
  ASSERT_TRUE(comes_to_lead(a));
  options.failsafe_address = free_address();
  const Candidate b = stand("b", options);
  ASSERT_TRUE(wait_until([&] { return Election::status(store_, "db")->failsafe.value().is_on; }));
  const QueueState queue = Election::list(store_, "db").value();

  const Leadership* first = latest;
  store_.set_away(true);
  const Instant lease_ends_by = BootClock::now() + std::chrono::seconds(5);
  ASSERT_TRUE(wait_until([&] { return BootClock::now() > lease_ends_by; }));
  ASSERT_TRUE(a.leads());
  EXPECT_TRUE(first->valid());

  store_.executor().post([&] {
    store_.set_away(false);
    for (const Contender& contender : queue.contenders) {
      store_.revoke(contender.lease, Instant::max(), [](const Result<void>&) {});
    }
  });
  ASSERT_TRUE(wait_until([&] { return latest != first; }));
  EXPECT_EQ(demotions, 0);
  EXPECT_TRUE(a.leads());
  EXPECT_GT(latest.load()->fence(), first->fence());
}

TEST_F(CandidateTest, RefusesAFailsafeAddressThatNobodyCouldUse) {
  for (const char* address : {"7400", "127.0.0.1:0", "0.0.0.0:7400", "[::]:7400"}) {
    EXPECT_EQ(Candidate::start(store_, "db", "a", {.failsafe_address = address}).error().code,
              Errc::invalid_argument);
  }
}

TEST(CandidateName, TellsCandidatesApartThatShareAValue) {
  election::Snapshot snapshot;
  for (const auto& [value, host] : {std::pair("vip", "web1"), std::pair("vip", "web2"),
                                    std::pair("web1", "web3"), std::pair("other", "web3")}) {
    snapshot.ineligible.push_back({.process = {.label = value, .host = host}});
  }
  const auto meant = [&](const std::string& name) {
    const election::CandidateName resolved = snapshot.resolve(name);
    return resolved.value + " on " + resolved.host;
  };
  EXPECT_EQ(meant("vip"), "vip on ");
  EXPECT_EQ(meant("vip@web1"), "vip on web1");
  EXPECT_EQ(meant("web2"), "vip on web2");
  EXPECT_EQ(meant("web1"), "web1 on ");  // a value comes first
  EXPECT_EQ(meant("web3"), "web3 on ");  // it has two candidates
}

TEST_F(CandidateTest, AFailedDemotionCancelsAHandOverAndIsRepeated) {
  std::atomic<bool> works = false;
  const Candidate a = stand("a", {.on_demote = [&]() -> Result<void> {
                              if (works) return {};
                              return Error{Errc::io, "stuck"};
                            }});
  ASSERT_TRUE(comes_to_lead(a));
  const Candidate b = stand("b");
  EXPECT_EQ(Election::hand_over(store_, "db", "b").error().code, Errc::refused);
  works = true;
  EXPECT_TRUE(comes_to_lead(a));
  EXPECT_FALSE(b.leads());
}

TEST_F(CandidateTest, AHandOverWhoseRequestVanishesBlamesNoDemotion) {
  Session session = Session::open(store_).value();
  // This leader never resigns, so the request stays until the test deletes it.
  const Leadership term = Election(session, "db").stand("a").value();
  const Candidate b = stand("b");
  const std::jthread deleter([&] {
    EXPECT_TRUE(wait_until([&] { return term.asked_to_resign().stop_requested(); }));
    Txn deletion;
    deletion.success = {Delete{.key = election::Keys("db").request}};
    EXPECT_TRUE(session::commit(store_, deletion));
  });
  const Result<HandOver> done = Election::hand_over(store_, "db", "b");
  ASSERT_FALSE(done);
  EXPECT_EQ(done.error().message,
            "the hand-over is cancelled: the request is gone without an answer, as happens when "
            "the store is full; a stays the leader");
}

TEST(Candidate, CloseReportsAFailedDemotionAlthoughTheStoreIsGone) {
  test::LocalStore store;
  Candidate a = Candidate::start(store, "db", "a", {.on_demote = []() -> Result<void> {
                                   return Error{Errc::io, "stuck"};
                                 }})
                    .value();
  ASSERT_TRUE(wait_until([&] { return a.leads(); }));
  static_cast<client::LoopExecutor&>(store.executor()).stop_after([] {});
  const Result<void> closed = a.close();
  ASSERT_FALSE(closed);
  EXPECT_EQ(closed.error().code, Errc::refused);
}

TEST_F(CandidateTest, ACandidateNeverEntersWithoutItsEntry) {
  const Candidate a = stand("a");
  const Candidate b = stand("b");
  const std::string key = Election::list(store_, "db").value().contenders.at(1).key;
  Txn both;
  both.success = {Delete{.key = election::Keys("db").entry_of(key)}, Delete{.key = key}};
  ASSERT_TRUE(session::commit(store_, both));
  ElectionStatus status;
  ASSERT_TRUE(wait_until([&] {
    status = Election::status(store_, "db").value();
    return status.candidates.size() == 2;
  }));
  EXPECT_TRUE(status.candidates.back().takes_part);
}

TEST_F(CandidateTest, ABetterCandidatePreempts) {
  const Candidate a = stand("a");
  ASSERT_TRUE(comes_to_lead(a));
  const Candidate b = Candidate::start(store_, "db", "b", {.priority = 1, .preempt = true}).value();
  EXPECT_TRUE(comes_to_lead(b));
}

TEST_F(CandidateTest, OnlyATermFromStandIsHandedOver) {
  Session session = Session::open(store_).value();
  Election election(session, "db");
  Leadership plain = election.campaign("plain").value();
  {
    const Candidate b = stand("b");
    EXPECT_EQ(Election::hand_over(store_, "db", "b").error().code, Errc::mismatch);
  }
  EXPECT_TRUE(plain.resign());
  Leadership term = election.stand("a").value();
  const Candidate b = stand("b");
  const Candidate c = stand("c");
  EXPECT_TRUE(term.hand_over("c"));
  EXPECT_FALSE(term.valid());
  EXPECT_TRUE(comes_to_lead(c));
}

TEST_F(CandidateTest, AFailingOrBusyFollowerRanksBehindAndIsAProblem) {
  const auto follows = [](const Leader&, const std::stop_token&) { return Result<void>(); };
  Candidate a = stand("a", {.follow = follows});
  ASSERT_TRUE(comes_to_lead(a));
  std::atomic<int> failures = 0;
  std::atomic<bool> is_stopped = false;
  const Candidate failing =
      stand("failing",
            {.priority = 9, .follow = [&](const Leader&, const std::stop_token&) -> Result<void> {
               ++failures;
               return Error{Errc::io, "diverged"};
             }});
  const Candidate busy =
      stand("busy", {.priority = 9, .follow = [&](const Leader&, const std::stop_token& over) {
                       if (!sleep_for(std::chrono::hours(1), over)) is_stopped = true;
                       return Result<void>();
                     }});
  const Candidate good = stand("good", {.follow = follows});
  ElectionRecord record;
  ASSERT_TRUE(wait_until([&] {
    record.update(Election::status(store_, "db").value(), 1);
    const std::vector<CandidateStatus>& all = record.status.candidates;
    return failures > 1 && all.at(1).follow_fails && all.at(3).in_sync;
  }));
  EXPECT_EQ(summarize(record).findings.at(0).text,
            "has a failing follower: failing fails to follow the leader");
  EXPECT_TRUE(a.close());
  EXPECT_TRUE(comes_to_lead(good));
  EXPECT_TRUE(wait_until([&] { return is_stopped.load(); }));
}

TEST_F(CandidateTest, ACandidateThatLagsLeadsOnlyOnceItHasCaughtUp) {
  std::atomic<std::int64_t> position = 95;
  EXPECT_FALSE(Candidate::start(store_, "db", "a", {.max_lag = 10}));
  Candidate a = Candidate::start(
                    store_, "db", "a",
                    {.read_position = []() -> Result<std::int64_t> { return 100; }, .max_lag = 10})
                    .value();
  // A new election would wait for one TTL.
  ASSERT_TRUE(wait_until([&] { return Election::hand_over(store_, "db", "a").has_value(); }));
  ASSERT_TRUE(comes_to_lead(a));
  const Candidate b = stand(
      "b",
      {.read_position = [&]() -> Result<std::int64_t> { return position.load(); }, .max_lag = 10});
  const Candidate never = Candidate::start(store_, "db", "never", {.never_lead = true}).value();
  position = 50;
  EXPECT_TRUE(a.close());
  EXPECT_TRUE(wait_until([&] {
    return vacancy_text(Election::status(store_, "db").value()) ==
           "the last leader reached 100, and --max-lag is 10; missing: a (the last leader, it is "
           "not running); waiting: b (50 behind, over --max-lag)";
  })) << vacancy_text(Election::status(store_, "db").value());
  position = 100;
  EXPECT_TRUE(comes_to_lead(b));
}

TEST_F(CandidateTest, UnderCopiesEachHolderDetachesAndIsForgottenOnlyIfOthersReplaceIt) {
  std::atomic<int> detachments = 0;
  std::atomic<std::int64_t> leaders_position = 100;
  CandidateOptions options{
      .follow = [](const Leader&, const std::stop_token&) { return Result<void>(); },
      .read_position = []() -> Result<std::int64_t> { return 100; },
      .copies = 1,
      .detach = [&](const std::stop_token&) -> Result<void> {
        if (++detachments == 1) return Error{Errc::io, "busy"};
        return {};
      }};
  EXPECT_FALSE(Candidate::start(store_, "db", "a", options));
  options.copies = 2;
  CandidateOptions of_leader = options;
  of_leader.detach = nullptr;
  EXPECT_FALSE(Candidate::start(store_, "db", "a", of_leader));
  of_leader.detach = options.detach;
  of_leader.read_position = [&]() -> Result<std::int64_t> { return leaders_position.load(); };
  Candidate a = Candidate::start(store_, "db", "a", of_leader).value();
  ASSERT_TRUE(wait_until([&] { return Election::hand_over(store_, "db", "a").has_value(); }));
  const auto status = [&] { return Election::status(store_, "db").value(); };
  EXPECT_TRUE(status().lacks_successor);
  EXPECT_FALSE(status().max_lag);
  const Candidate b = stand("b", options);
  Candidate c = stand("c", options);
  ASSERT_TRUE(wait_until([&] {
    const ElectionStatus now = status();
    return !now.lacks_successor &&
           std::ranges::none_of(now.candidates, &CandidateStatus::follow_runs);
  }));

  EXPECT_TRUE(c.close());
  EXPECT_TRUE(status().lacks_successor);
  leaders_position = 101;
  EXPECT_TRUE(a.close());
  EXPECT_TRUE(wait_until([&] {
    return vacancy_text(status()).find("acknowledged writes that are only on") != std::string::npos;
  })) << vacancy_text(status());
  EXPECT_TRUE(vacancy_text(status()).starts_with("--copies 2 is not met, and --hand-over"));
  EXPECT_EQ(detachments, 2);
  EXPECT_EQ(Election::forget(store_, "db", "c").error().code, Errc::refused);
  EXPECT_FALSE(b.leads());
  EXPECT_EQ(Election::force_forget(store_, "db", "c").value(), 1);
  EXPECT_TRUE(comes_to_lead(b));
}

TEST_F(CandidateTest, APositionCountsOnlyOnceAnInterruptedFollowHasReturned) {
  std::atomic<std::int64_t> position = 100;
  std::atomic<int> follows = 0;
  const auto read = [&]() -> Result<std::int64_t> { return position.load(); };
  // The second attempt discards the data just before it gives up.
  const auto follow = [&](const Leader&, const std::stop_token& over) {
    if (++follows == 1) return Result<void>();
    EXPECT_TRUE(wait_until([&] { return over.stop_requested(); }));
    EXPECT_TRUE(
        wait_until([&] { return Election::history(store_, "db").value().front().demoted; }));
    position = 0;
    return Result<void>(Error{Errc::cancelled, "interrupted"});
  };
  Candidate a = Candidate::start(store_, "db", "a", {.read_position = read, .max_lag = 10}).value();
  ASSERT_TRUE(wait_until([&] { return Election::hand_over(store_, "db", "a").has_value(); }));
  Candidate b = stand("b", {.follow = follow, .read_position = read, .max_lag = 10});
  const auto b_is = [&](bool CandidateStatus::*flag, bool value) {
    const ElectionStatus status = Election::status(store_, "db").value();
    return status.candidates.size() == 2 && status.candidates.back().*flag == value;
  };
  ASSERT_TRUE(
      wait_until([&] { return follows == 1 && b_is(&CandidateStatus::follow_runs, false); }));
  b.set_healthy(false);
  b.set_healthy(true);
  ASSERT_TRUE(wait_until([&] { return follows == 2; }));
  EXPECT_TRUE(a.close());
  EXPECT_TRUE(wait_until([&] {
    return vacancy_text(Election::status(store_, "db").value()).ends_with("over --max-lag)");
  }));
  EXPECT_EQ(Election::history(store_, "db").value().size(), 1U);
  position = 100;
  EXPECT_TRUE(comes_to_lead(b));
}

TEST_F(CandidateTest, APausedServiceIsNotDemotedAndItsNextProcessResumes) {
  std::atomic<int> promotions = 0;
  std::atomic<int> demotions = 0;
  const CandidateOptions options{.on_leader =
                                     [&](const Leadership&, const std::stop_token&) {
                                       ++promotions;
                                       return Result<void>();
                                     },
                                 .on_demote =
                                     [&] {
                                       ++demotions;
                                       return Result<void>();
                                     },
                                 .service_outlives_process = true};
  Candidate a = stand("a", options);
  ASSERT_TRUE(comes_to_lead(a));
  ASSERT_TRUE(Election::pause(store_, "db"));
  ASSERT_TRUE(Election::resume(store_, "db"));
  EXPECT_TRUE(comes_to_lead(a));
  ASSERT_TRUE(Election::pause(store_, "db"));
  EXPECT_TRUE(a.close());
  EXPECT_EQ(Election::resume(store_, "db").error().code, Errc::refused);
  a = Candidate::start(store_, "db", "a", options).value();
  ASSERT_TRUE(wait_until([&] { return Election::resume(store_, "db").has_value(); }));
  EXPECT_TRUE(comes_to_lead(a));
  EXPECT_EQ(promotions, 3);
  EXPECT_EQ(demotions, 0);
  EXPECT_TRUE(a.close());
  EXPECT_EQ(demotions, 1);
}

// The callback of a program for release 0.2.0 may fail on a service that is not promoted.
TEST_F(CandidateTest, OnlyAServiceThatOutlivesItsProcessIsDemotedForAnEarlierTerm) {
  for (const bool outlives : {true, false}) {
    election::History history;
    election::Term& term = history.terms.emplace_back();
    term.id = term.ended_ms = 2;
    term.promoted = true;
    term.candidate = election::candidate_id("a", HolderInfo::of_this_process({}).host);
    Txn crash;
    crash.success = {history.put(election::Keys("db").history)};
    ASSERT_TRUE(session::commit(store_, crash));
    std::atomic<int> attempts = 0;
    const CandidateOptions options{.on_demote = [&]() -> Result<void> {
                                     ++attempts;
                                     return Error{Errc::io, "not promoted"};
                                   },
                                   .service_outlives_process = outlives};
    const Candidate a = Candidate::start(store_, "db", "a", options).value();
    EXPECT_TRUE(wait_until([&] { return outlives ? attempts > 3 : a.leads(); }));
    EXPECT_EQ(a.leads(), !outlives);
    EXPECT_EQ(attempts > 0, outlives);
    EXPECT_FALSE(Election::history(store_, "db").value().at(0).demoted);
  }
}

// The store gets the keys of a leader from another store. Their lease never expires here.
TEST_F(CandidateTest, ANewProcessDoesNotWaitForTheLeaseOfOneThatIsGone) {
  test::LocalStore other;
  std::optional<Candidate> earlier =
      Candidate::start(other, "db", "a", {.service_outlives_process = true}).value();
  ASSERT_TRUE(wait_until([&] {
    const std::vector<TermRecord> terms = Election::history(other, "db").value();
    return Election::status(other, "db").value().leader_acts && !terms.empty();
  }));
  const Leader leader = Election::leader(other, "db").value().value();
  store_.executor().post([&] {
    store_.grant(std::chrono::hours(1), leader.lease, Instant::max(), [](const Result<Grant>&) {});
  });
  const GetResult keys = session::read(other, {.key = "+", .range_end = "e"}).value();
  Txn copy;
  for (const KeyValue& kv : keys.kvs) {
    copy.success.emplace_back(Put{.key = kv.key, .value = kv.value, .lease = kv.lease});
  }
  ASSERT_TRUE(session::commit(store_, copy));

  std::atomic<int> demotions = 0;
  const CandidateOptions options{.on_demote = [&]() -> Result<void> {
                                   ++demotions;
                                   return {};
                                 },
                                 .service_outlives_process = true};
  {
    const Candidate twin = Candidate::start(store_, "db", "a", options).value();
    ASSERT_TRUE(
        wait_until([&] { return Election::list(store_, "db").value().contenders.size() == 2; }));
    EXPECT_EQ(Election::leader(store_, "db").value().value().key, leader.key);
  }
  EXPECT_EQ(demotions, 0);

  earlier.reset();
  ASSERT_TRUE(wait_until([] { return election::RunningMark("db", "a").is_absent(::getpid()); }));
  const Candidate next = Candidate::start(store_, "db", "a", options).value();
  EXPECT_TRUE(comes_to_lead(next));
  EXPECT_EQ(demotions, 1);
}

// The backup has the cluster's id and the session's lease, so only the watch can tell.
TEST(CandidateMachine, ClosesItsSessionWhenAWatchFindsTheStoreRestored) {
  for (const ErrorReason reason : {ErrorReason::store_replaced, ErrorReason::none}) {
    election::CandidateMachine candidate(
        {.name = "db", .value = "a", .service = {.follow_mode = election::FollowMode::informed}});
    candidate.on_timer({});
    candidate.on_opened({}, election::CandidateMachine::Link{.lease = 7, .id = 1});
    candidate.on_watch(
        {}, {}, {.kind = WatchNotice::Kind::compacted, .error = {Errc::compacted, "", reason}});
    const bool closes = std::ranges::any_of(candidate.take_actions(), [](const auto& action) {
      return std::holds_alternative<election::CloseSession>(action);
    });
    EXPECT_EQ(closes, reason == ErrorReason::store_replaced);
  }
}

}  // namespace
}  // namespace conclave
