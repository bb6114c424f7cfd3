// A service whose check reports `last-resort`.

#include <string>

#include <gtest/gtest.h>

#include "conclave/failover/rules/alone.h"
#include "conclave/failover/rules/drain.h"
#include "conclave/failover/rules/succession.h"

namespace conclave::election {
namespace {

// The candidate a leads, and b waits. Both have --stay.
class LastResort : public testing::Test {
 protected:
  LastResort() {
    for (const std::string name : {"a", "b"}) {
      const Entry entry{.settings = {.yields_to_drain = true}};
      snapshot_.queue.push_back({.kv = {.key = name}, .entry = entry});
    }
    snapshot_.ready.emplace();
  }

  Entry& a() { return snapshot_.queue[0].entry.value(); }
  Entry& b() { return snapshot_.queue[1].entry.value(); }
  bool hands_over() const {
    return relief_for_last_resort(snapshot_, snapshot_.history) != nullptr;
  }
  bool b_preempts() const { return Preemption({}).consider({}, snapshot_, "b").has_value(); }

  Snapshot snapshot_;
};

TEST_F(LastResort, HandsOverOnlyToACandidateThatIsNoLastResort) {
  EXPECT_FALSE(hands_over());
  a().notes.is_last_resort = true;
  EXPECT_TRUE(hands_over());
  b().notes.is_last_resort = true;
  EXPECT_FALSE(hands_over());
}

TEST_F(LastResort, StaysIfAnOperatorHasChosenItOrAHandOverHasFailed) {
  a().notes.is_last_resort = true;
  snapshot_.ready = Signal{.by_operator = true};
  EXPECT_FALSE(hands_over());
  snapshot_.ready.emplace();
  snapshot_.request.emplace().set_outcome(RequestOutcome::behind);
  EXPECT_FALSE(hands_over());
}

TEST_F(LastResort, DoesNotPreemptALeaderThatItWouldHandOverTo) {
  b().rank = 10;
  EXPECT_TRUE(b_preempts());
  b().notes.is_last_resort = true;
  EXPECT_FALSE(b_preempts());
  a().notes.is_last_resort = true;
  EXPECT_TRUE(b_preempts());
}

TEST_F(LastResort, HandsOverUnlessItIsKnownToBeAlone) {
  a().copies = 2;
  a().notes.is_last_resort = true;
  a().supports.unreplicated_writes = a().alone.has_unreplicated_writes = true;
  EXPECT_TRUE(hands_over());
  a().notes.copies = 1;
  EXPECT_FALSE(hands_over());
  a().notes.copies = 0;
  a().alone.may_be_lowered = true;
  EXPECT_FALSE(hands_over());
}

TEST_F(LastResort, OfRelease05IsAloneWhateverItsWarningsSay) {
  Entry leader{.notes = {.is_last_resort = true}, .candidate = "a", .copies = 2};
  leader.upstreams = {"a"};
  EXPECT_TRUE(has_unreplicated_writes(leader));
  leader.notes = {.warnings = {"as the primary, it acknowledges commits that fewer servers have"}};
  EXPECT_FALSE(has_unreplicated_writes(leader));
}

}  // namespace
}  // namespace conclave::election
