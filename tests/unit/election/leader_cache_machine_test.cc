#include "conclave/election/leader_cache_machine.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/base/random.h"
#include "conclave/election/leader_state.h"

#include "tests/support/simulated/model_store.h"

namespace conclave::election {
namespace {

using namespace std::chrono_literals;

// A cache on a model of the store. The test decides when each of the two watches delivers.
struct CachedElection {
  CachedElection() {
    machine.start(now);
    answer_requests();
  }

  void answer_requests() {
    for (auto actions = machine.take_actions(); !actions.empty();
         actions = machine.take_actions()) {
      for (const LeaderCacheMachine::Action& action : actions) {
        if (const auto* read = std::get_if<machine::SendGet>(&action)) {
          const bool fails = failure && read->get.key.starts_with(failing_prefix);
          machine.on_get(now, read->request, fails ? *failure : store.get(read->get));
        }
        if (const auto* start = std::get_if<machine::StartWatch>(&action)) {
          watches[start->id] = start->watch;
        }
        if (const auto* stop = std::get_if<machine::StopWatch>(&action)) watches.erase(stop->id);
      }
    }
  }
  void deliver(std::uint32_t index) {
    const auto found = watches.find(machine::WatchId{index});
    if (found == watches.end()) return;
    Watch& watch = found->second;
    const WatchNotice notice{.events = store.events(watch, watch.start_revision, store.revision())};
    watch.start_revision = store.revision() + 1;
    if (!notice.events.empty()) machine.on_watch(now, found->first, notice);
    answer_requests();
  }
  void pass(Duration time) {
    for (const Instant end = now + time; now < end; now += 1s) {
      machine.on_timer(now);
      answer_requests();
    }
  }
  Guard campaign(LeaseId lease) {
    static_cast<void>(store.grant(1h, lease, now));
    const std::string key = "e/" + std::to_string(store.revision());
    return {key, {store.txn({.success = {Put{.key = key, .lease = lease}}}).value().revision}};
  }
  static Txn publication(const Guard& term, LeaseId lease, std::uint64_t counter) {
    const std::string state = term.key() + " " + std::to_string(counter);
    return state_write(term, lease, counter, state);
  }

  Instant now{1h};
  sim::ModelStore store;
  LeaderCacheMachine machine{"e", /*with_state=*/true, "/team/"};
  std::map<machine::WatchId, Watch> watches;
  std::optional<Error> failure;
  std::string failing_prefix;
};

TEST(LeaderCacheMachine, ShowsTheLeadersNewestStateDespiteDelayedWritesAndEvents) {
  int overtaken_writes = 0;
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    Random random(seed);
    CachedElection site;
    LeaseId lease = 1;
    Guard term = site.campaign(lease);
    std::uint64_t counter = 0;
    std::uint64_t first_of_term = 1;
    std::uint64_t newest = 0;  // of the writes of this term that have arrived
    std::vector<std::uint64_t> under_way;
    std::map<std::uint64_t, Txn> writes;
    for (int step = 0; step < 200; ++step) {
      const std::uint64_t choice = random.below(20);
      if (choice == 0) {
        ASSERT_TRUE(site.store.txn({.success = {Delete{.key = term.key()}}}));
        lease = static_cast<LeaseId>(1 + random.below(2));
        term = site.campaign(lease);
        first_of_term = counter + 1;
        newest = 0;
      } else if (choice < 7) {
        under_way.push_back(++counter);
        writes[counter] = CachedElection::publication(term, lease, counter);
      } else if (choice < 12 && !under_way.empty()) {
        std::swap(under_way[random.below(under_way.size())], under_way.back());
        const std::uint64_t arrived = under_way.back();
        under_way.pop_back();
        ASSERT_TRUE(site.store.txn(writes[arrived]));
        if (arrived >= first_of_term && arrived < newest) ++overtaken_writes;
        if (arrived >= first_of_term) newest = std::max(newest, arrived);
      } else if (choice < 17) {
        site.deliver(static_cast<std::uint32_t>(random.below(2)));
      } else if (choice == 17) {
        site.pass(6s);
      } else {
        site.deliver(0);
        site.deliver(1);
        const LeaderView view = site.machine.view();
        ASSERT_EQ(view.leader.value().key, term.key()) << seed;
        ASSERT_EQ(view.state.value_or(term.key() + " 0"), term.key() + " " + std::to_string(newest))
            << seed;
      }
      const LeaderView view = site.machine.view();
      ASSERT_TRUE(!view.state || view.state->starts_with(view.leader.value().key + " ")) << seed;
    }
  }
  EXPECT_GT(overtaken_writes, 100);
}

class LeaderCacheFailure : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(site_.store.txn(CachedElection::publication(site_.campaign(1), 1, 1)));
    site_.deliver(0);
    site_.deliver(1);
  }
  LeaderView view_after(const std::string& failing_prefix, std::optional<Error> failure) {
    site_.failing_prefix = failing_prefix;
    site_.failure = std::move(failure);
    site_.pass(60s);
    return site_.machine.view();
  }

  CachedElection site_;
};

TEST_F(LeaderCacheFailure, AnOutageKeepsTheViewButMarksItStale) {
  for (const char* prefix : {"", "e/", "+elect/"}) {
    LeaderView view = view_after(prefix, Error{Errc::unavailable, "away"});
    EXPECT_TRUE(view.leader && view.state && view.problem && !view.current) << prefix;
    EXPECT_LT(site_.machine.stale_at(), site_.now);
    view = view_after("", std::nullopt);
    EXPECT_TRUE(view.current && !view.problem);
    EXPECT_GT(site_.machine.stale_at(), site_.now);
  }
}

TEST_F(LeaderCacheFailure, TheLeaderStaysCurrentWhenReadingItsStateIsDenied) {
  const Error denied{Errc::permission_denied, "denied", ErrorReason::missing_right};
  LeaderView view = view_after("+elect/", denied);
  EXPECT_TRUE(view.leader && view.current && !view.state);
  EXPECT_TRUE(view.problem.value().message.ends_with("read /team/+elect/e/state"));
  EXPECT_GT(site_.machine.stale_at(), site_.now);
  view = view_after("", denied);
  EXPECT_FALSE(view.current);
  EXPECT_TRUE(view.problem.value().message.ends_with("read the prefix /team/e/"));
  EXPECT_TRUE(view_after("", std::nullopt).state);
}

}  // namespace
}  // namespace conclave::election
