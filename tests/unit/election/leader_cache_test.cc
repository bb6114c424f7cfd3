#include "conclave/election/leader_cache.h"

#include <atomic>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include <gtest/gtest.h>

#include "conclave/election/election.h"
#include "conclave/session/store_calls.h"

#include "tests/support/local_store.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;

bool comes_true(const std::function<bool()>& condition) {
  for (const Instant end = BootClock::now() + 30s; !condition(); std::this_thread::sleep_for(1ms)) {
    if (BootClock::now() > end) return false;
  }
  return true;
}

// Can answer a transaction with unknown_outcome, and keep it for the test to send later.
class DelayingStore final : public Store {
 public:
  Txn delayed_publication(const Leadership& term, std::string state) {
    delays_ = true;
    EXPECT_EQ(term.publish(std::move(state)).error().code, Errc::unknown_outcome);
    return delayed_;
  }
  // Runs `cause` as a task, and returns the next transaction that writes.
  Txn delayed_write(std::function<void()> cause) {
    has_delayed_ = false;
    delays_ = true;
    executor().post(std::move(cause));
    EXPECT_TRUE(comes_true([this] { return has_delayed_.load(); }));
    return delayed_;
  }

  void txn(Txn txn, Instant deadline, Done<TxnResult> done) override {
    if (is_read_only(txn) || !delays_.exchange(false)) return inner_.txn(txn, deadline, done);
    delayed_ = std::move(txn);
    has_delayed_ = true;
    executor().post([done] { done(Error{Errc::unknown_outcome, "no answer"}); });
  }
  Executor& executor() override { return inner_.executor(); }
  void get(Get get, Instant at, Done<GetResult> done) override { inner_.get(get, at, done); }
  void put(Put put, Instant at, Done<PutResult> done) override { inner_.put(put, at, done); }
  void erase(Delete erase, Instant at, Done<DeleteResult> done) override {
    inner_.erase(erase, at, done);
  }
  void compact(std::int64_t to, bool physical, Instant at, Done<std::int64_t> done) override {
    inner_.compact(to, physical, at, done);
  }
  void grant(Duration ttl, LeaseId id, Instant at, Done<Grant> done) override {
    inner_.grant(ttl, id, at, done);
  }
  void revoke(LeaseId id, Instant at, Done<void> done) override { inner_.revoke(id, at, done); }
  void renew(LeaseId id, Instant at, Done<Renewal> done) override { inner_.renew(id, at, done); }
  void lease_info(LeaseId id, bool keys, Instant at, Done<LeaseInfo> done) override {
    inner_.lease_info(id, keys, at, done);
  }
  void leases(Instant at, Done<std::vector<LeaseId>> done) override { inner_.leases(at, done); }
  std::unique_ptr<WatchHandle> watch(Watch watch,
                                     std::function<void(const WatchNotice&)> sink) override {
    return inner_.watch(watch, sink);
  }

 private:
  std::atomic<bool> delays_ = false;
  std::atomic<bool> has_delayed_ = false;
  Txn delayed_;
  test::LocalStore inner_;
};

std::optional<std::string> stored_state(Store& store) {
  return LeaderCache::open(store, "a/b").value().view().state;
}

TEST(LeaderState, ADelayedWriteNeitherOverwritesNewerStateNorReachesTheNextTerm) {
  DelayingStore store;
  Session session = Session::open(store).value();
  Election election(session, "a/b");
  Leadership term = election.campaign("me").value();
  const Txn first = store.delayed_publication(term, "z, the first");
  const Txn second = store.delayed_publication(term, "z, the second");
  ASSERT_TRUE(session::commit(store, second));
  EXPECT_EQ(stored_state(store), "z, the second");
  ASSERT_TRUE(term.publish("acknowledged"));
  for (const Txn& late : {first, second}) ASSERT_TRUE(session::commit(store, late));
  EXPECT_EQ(stored_state(store), "acknowledged");

  const Txn last = store.delayed_publication(term, "of the former term");
  ASSERT_TRUE(term.resign());
  EXPECT_EQ(term.publish("too late").error().code, Errc::not_held);
  term = election.campaign("me").value();
  ASSERT_TRUE(session::commit(store, last));
  EXPECT_EQ(stored_state(store), std::nullopt);
}

bool loses_state_key(Store& store) {
  return comes_true(
      [&] { return session::read(store, {.key = "+elect/e/state"}).value().kvs.empty(); });
}

TEST(LeaderState, IsDeletedHoweverTheTermEnds) {
  test::LocalStore store;
  Session session = Session::open(store).value();
  const std::function<void(std::optional<Leadership>&)> ends[] = {
      [](auto& term) { EXPECT_TRUE(term->resign()); },
      [](auto& term) { term.reset(); },
      [](auto& term) { term->heartbeat(1ms); },
      [](auto& term) { EXPECT_TRUE(term->txn().commit_and_release()); },
      [&](auto& term) { EXPECT_TRUE(session::commit(store, {.success = {Delete{term->key()}}})); },
      [&](auto& term) {
        store.fail_transactions({Errc::unavailable, Errc::unknown_outcome, Errc::unavailable});
        term->async_release([](const Result<void>&) {});
      }};
  for (const auto& end : ends) {
    std::optional<Leadership> term = Election(session, "e").campaign("me").value();
    ASSERT_TRUE(term->publish("working"));
    end(term);
    EXPECT_TRUE(loses_state_key(store)) << &end - ends;
  }
}

TEST(LeaderState, DelayedWritesAndDeletesOfAnEndedTermChangeNothing) {
  DelayingStore store;
  Session session = Session::open(store).value();
  Leadership first = Election(session, "e").campaign("me").value();
  ASSERT_TRUE(first.publish("first"));
  const Txn write = store.delayed_publication(first, "late");
  const Txn deletion = store.delayed_write([&] {
    store.erase({.key = first.key()}, Instant::max(), [](const Result<DeleteResult>&) {});
  });
  ASSERT_TRUE(loses_state_key(store));
  ASSERT_TRUE(session::commit(store, write));
  EXPECT_TRUE(loses_state_key(store));
  const Leadership second = Election(session, "e").campaign("me").value();
  ASSERT_TRUE(second.publish("second"));
  ASSERT_TRUE(session::commit(store, deletion));
  EXPECT_EQ(LeaderCache::open(store, "e").value().view().state, "second");
}

TEST(LeaderState, MayHoldAnyBytesAndDoesNotNotifyObservers) {
  test::LocalStore store;
  Session session = Session::open(store).value();
  Leadership term = Election(session, "a/b").campaign("me").value();
  Observer observer = Election::observe(store, "a/b");
  const std::optional<Leader> before = observer.next().value().leader;
  for (const std::string& state : {std::string("\0\xff\\n\nkey=x\\", 11), std::string()}) {
    ASSERT_TRUE(term.publish(state));
    EXPECT_EQ(stored_state(store), state);
  }
  EXPECT_EQ(Election::leader(store, "a/b").value(), before);
  const LeaderView view = LeaderCache::open(store, "a/b", {.with_state = false}).value().view();
  EXPECT_TRUE(view.leader == before && view.current && !view.state);
  ASSERT_TRUE(term.resign());
  EXPECT_FALSE(observer.next().value().leader);
}

TEST(LeaderCache, WaitsForEachChangeOfTheLeaderAndItsState) {
  test::LocalStore store;
  const LeaderCache cache = LeaderCache::open(store, "e").value();
  LeaderView view = cache.view();
  EXPECT_TRUE(view.current && !view.leader && !view.problem);
  EXPECT_EQ(cache.next(view, {}, BootClock::now() + 10ms).error().code, Errc::timed_out);
  Session session = Session::open(store).value();
  Leadership term = Election(session, "e").campaign("me").value();
  view = cache.next(view).value();
  EXPECT_EQ(view.leader, Election::leader(store, "e").value());
  term.async_publish("ready", {}, [](const Result<void>& done) { EXPECT_TRUE(done); });
  view = cache.next(view).value();
  EXPECT_EQ(view.state, "ready");
  ASSERT_TRUE(term.resign());
  view = cache.next(view).value();
  EXPECT_FALSE(view.leader || view.state);

  std::stop_source stop;
  stop.request_stop();
  EXPECT_EQ(cache.next(view, stop.get_token()).error().code, Errc::cancelled);
  EXPECT_EQ(LeaderCache::open(store, "").error().code, Errc::invalid_argument);
}

TEST(LeaderCache, KeepsUpAlthoughNobodyWaitsForItsChanges) {
  test::LocalStore store;
  const LeaderCache cache(store, "e");
  Session session = Session::open(store).value();
  Leadership term = Election(session, "e").campaign("me").value();
  for (int i = 1; i <= 1100; ++i) ASSERT_TRUE(term.proclaim(std::to_string(i)));
  LeaderView view = cache.view();
  int changes = 0;
  for (; !view.leader || view.leader->value != "1100"; ++changes) view = cache.next(view).value();
  EXPECT_LT(changes, 100) << "an Observer stops following when 1,000 changes wait";
}

TEST(LeaderCache, FailsToOpenAndIsNotCurrentWhileTheStoreIsUnreachable) {
  test::LocalStore store;
  store.set_away(true);
  EXPECT_FALSE(LeaderCache::open(store, "e", {.open_timeout = 20ms}));
  EXPECT_FALSE(LeaderCache(store, "e").view().current);
}

TEST(LeaderCache, DestroyingTheCacheCancelsAWait) {
  test::LocalStore store;
  std::promise<Result<LeaderView>> ended;
  {
    const LeaderCache cache = LeaderCache::open(store, "e").value();
    cache.async_next(cache.view(), {},
                     [&](const Result<LeaderView>& view) { ended.set_value(view); });
  }
  EXPECT_EQ(ended.get_future().get().error().code, Errc::cancelled);
}

}  // namespace
}  // namespace conclave
