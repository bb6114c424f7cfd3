#include "conclave/session/turn/key_removal.h"

#include <optional>
#include <utility>
#include <variant>

#include <gtest/gtest.h>

namespace conclave::session {
namespace {

using namespace std::chrono_literals;

constexpr Instant kStart{1h};

template <class Action>
std::optional<Action> take(KeyRemoval& removal) {
  std::optional<Action> found;
  for (KeyRemovalAction& action : removal.take_actions()) {
    if (auto* wanted = std::get_if<Action>(&action)) found = std::move(*wanted);
  }
  return found;
}

TxnResult answered(std::int64_t revision, bool succeeded) {
  return {revision, succeeded, {}};
}

TEST(KeyRemoval, ComparesTheCreateRevisionAndIsDone) {
  KeyRemoval removal({"n/1+lock-2", 17, false});
  removal.start(kStart);
  const auto send = take<SendTxn>(removal);
  ASSERT_TRUE(send);
  ASSERT_EQ(send->txn.compares.size(), 1U);
  EXPECT_EQ(send->txn.compares[0].number, 17);
  EXPECT_EQ(send->txn.compares[0].relation, Compare::Relation::equal);
  removal.on_txn(kStart + 1ms, send->request, answered(20, true));
  EXPECT_TRUE(take<Removed>(removal)->found);
  EXPECT_TRUE(removal.done());
}

TEST(KeyRemoval, TellsThatTheKeyHadGone) {
  KeyRemoval removal({"n/1+lock-2", 17, false});
  removal.start(kStart);
  removal.on_txn(kStart, take<SendTxn>(removal)->request, answered(20, false));
  EXPECT_FALSE(take<Removed>(removal)->found);
}

TEST(KeyRemoval, TriesUntilItIsAcknowledged) {
  KeyRemoval removal({"n/1+lock-2", 17, false});
  removal.start(kStart);
  Instant now = kStart;
  for (int attempt = 0; attempt < 10; ++attempt) {
    removal.on_txn(now, take<SendTxn>(removal)->request, Error{Errc::unknown_outcome, ""});
    ASSERT_NE(removal.timer(), Instant::max());
    now = removal.timer();
    removal.on_timer(now);
  }
  removal.on_txn(now, take<SendTxn>(removal)->request, answered(20, false));
  EXPECT_TRUE(take<Removed>(removal)->found) << "one of the unanswered ones may have done it";
  EXPECT_TRUE(removal.done());
}

TEST(KeyRemoval, WatchesForARequestThatIsStillUnderWay) {
  KeyRemoval removal({"n/1+lock-2", 0, true});
  removal.start(kStart);
  removal.on_txn(kStart, take<SendTxn>(removal)->request, answered(20, false));
  EXPECT_FALSE(removal.done());
  KeyRemoval again = removal;
  const auto watch = take<StartWatch>(removal);
  ASSERT_TRUE(watch);
  EXPECT_EQ(watch->watch.start_revision, 21);

  WatchNotice notice;
  notice.events.push_back({Event::Type::put, {.key = "n/1+lock-2", .create_revision = 25}, {}});
  removal.on_watch(kStart + 1s, notice);
  const auto second = take<SendTxn>(removal);
  ASSERT_TRUE(second);
  EXPECT_EQ(second->txn.compares.at(0).relation, Compare::Relation::greater);

  notice = {};
  notice.kind = WatchNotice::Kind::compacted;
  again.on_watch(kStart + 1s, notice);
  EXPECT_TRUE(take<SendTxn>(again)) << "what the watch missed is removed unseen";
}

}  // namespace
}  // namespace conclave::session
