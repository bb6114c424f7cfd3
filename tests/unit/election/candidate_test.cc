#include "conclave/election/candidate.h"

#include <algorithm>
#include <atomic>
#include <string>
#include <variant>

#include <gtest/gtest.h>

#include "conclave/election/standing/candidate_machine.h"
#include "conclave/election/standing/entries.h"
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

  test::LocalStore store_;
};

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

// The backup has the cluster's id and the session's lease, so only the watch can tell.
TEST(CandidateMachine, ClosesItsSessionWhenAWatchFindsTheStoreRestored) {
  for (const ErrorReason reason : {ErrorReason::store_replaced, ErrorReason::none}) {
    election::CandidateMachine candidate({.name = "db", .value = "a", .follows = true});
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
