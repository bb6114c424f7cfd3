#include "conclave/machine/prefix_follower.h"

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/base/bytes.h"
#include "conclave/machine/blocking_follower.h"
#include "conclave/machine/driver.h"

#include "tests/support/simulated/model_client.h"

namespace conclave::machine {
namespace {

using namespace std::chrono_literals;
using Keys = std::map<std::string, KeyValue>;

// An owner that keeps the whole range.
class Copy final : public Driver<Copy> {
 public:
  Copy(Store& store, FollowOptions options) : Driver(store), follower_(std::move(options)) {}

  void start() {
    follower_.start(executor().now());
    run();
  }
  template <class Input>
  void give(Input input) {
    input(follower_);
    run();
  }

  Keys keys;
  std::int64_t revision = 0;
  int loads = 0;
  int gaps = 0;
  bool resumed = false;
  bool failed = false;
  bool has_keys = false;  // those of FollowOptions::after
  std::function<void()> on_change = [] {};

 private:
  friend Driver;
  PrefixFollower& machine() { return follower_; }
  void report(const Loaded& loaded) {
    ++loads;
    gaps += loaded.gap ? 1 : 0;
    resumed = loaded.resumed;
    revision = loaded.revision;
    if (loaded.resumed && has_keys) return on_change();
    keys.clear();
    for (const KeyValue& kv : loaded.kvs) keys[kv.key] = kv;
    on_change();
  }
  void report(const Advanced& advanced) {
    EXPECT_GT(advanced.revision, revision);
    revision = advanced.revision;
    for (const Event& event : advanced.events) {
      keys.erase(event.kv.key);
      if (event.type == Event::Type::put) keys[event.kv.key] = event.kv;
    }
    on_change();
  }
  void report(const FollowFailed&) { failed = true; }

  PrefixFollower follower_;
};

// A store in which somebody writes, and what the range "r/" held at each revision.
class Range {
 public:
  Range(std::uint64_t seed, sim::Weather weather)
      : world(seed), server(world), executor(world, 0s, 0), client(server, executor, weather) {
    server.on_change = [this](const std::vector<Event>&) {
      history[server.store().revision()] = present();
    };
  }

  Keys present() const {
    Keys keys;
    for (const auto& [key, kv] : server.store().keys()) {
      if (key.starts_with("r/")) keys[key] = kv;
    }
    return keys;
  }
  Keys at(std::int64_t revision) const {
    const auto after = history.upper_bound(revision);
    return after == history.begin() ? Keys{} : std::prev(after)->second;
  }
  void write() {
    const std::string key =
        (world.chance(1, 5) ? "other/" : "r/") + std::to_string(world.random().below(9));
    Txn txn;
    if (world.chance(1, 3)) {
      txn.success.emplace_back(Delete{.key = key});
    } else {
      txn.success.emplace_back(Put{.key = key, .value = std::to_string(world.random().below(99))});
    }
    static_cast<void>(server.store().txn(txn));
  }
  void pass(Duration length) {
    const Instant end = world.now() + length;
    while (world.step(end)) {
    }
  }
  std::shared_ptr<Copy> copy(std::int64_t after = 0, std::int64_t page_size = 0) {
    auto made =
        std::make_shared<Copy>(client, FollowOptions{"r/", prefix_end("r/"), after, page_size});
    made->start();
    return made;
  }

  sim::World world;
  mutable sim::ModelServer server;
  sim::SimExecutor executor;
  sim::ModelClient client;
  std::map<std::int64_t, Keys> history;
};

TEST(PrefixFollower, IsTheRangeAtEveryRevisionItShows) {
  int loads = 0;
  int gaps = 0;
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    Range range(seed, {.request_lost = 50, .reply_lost = 50, .slow = 50, .watch_fails = 100});
    const auto copy = range.copy(0, static_cast<std::int64_t>(seed % 4));
    copy->on_change = [&] { ASSERT_EQ(copy->keys, range.at(copy->revision)) << "seed " << seed; };
    for (int i = 0; i < 200; ++i) {
      range.write();
      range.pass(range.world.between(0ms, 100ms));
      if (range.world.chance(1, 20)) range.server.store().compact(range.server.store().revision());
      if (range.world.chance(1, 50)) range.client.cut_off(range.world.between(100ms, 2s));
    }
    range.client.set_weather({});
    range.pass(20s);
    ASSERT_EQ(copy->keys, range.present()) << "seed " << seed;
    ASSERT_FALSE(copy->failed);
    loads += copy->loads;
    gaps += copy->gaps;
  }
  EXPECT_GT(loads, 600) << "it hardly ever lost its place";
  EXPECT_EQ(gaps, loads - 300) << "every load but the first follows a compaction";
}

// An owner that has the keys of revision 10, or believes so.
std::shared_ptr<Copy> copy_with(Range& range, const Keys& keys, std::uint64_t cluster_id = 0) {
  FollowOptions options{"r/", prefix_end("r/"), 10};
  options.cluster_id = cluster_id;
  auto copy = std::make_shared<Copy>(range.client, options);
  copy->has_keys = true;
  copy->keys = keys;
  std::vector<KeyValue> kvs;
  for (const auto& [key, kv] : keys) kvs.push_back(kv);
  copy->give([&](PrefixFollower& follower) { follower.assume(kvs); });
  copy->start();
  return copy;
}

TEST(PrefixFollower, AnOwnerWithTheKeysHearsOnlyWhatCameLater) {
  Range range(1, {});
  for (int i = 0; i < 20; ++i) range.write();
  const auto copy = copy_with(range, range.at(10));
  range.pass(1s);
  EXPECT_TRUE(copy->resumed);
  EXPECT_EQ(copy->loads, 1);
  EXPECT_EQ(copy->gaps, 0);
  EXPECT_EQ(copy->keys, range.present());
}

TEST(PrefixFollower, KeysOfAnotherStoreAreReadAgain) {
  for (const bool other_count : {true, false}) {
    Range range(1, {});
    for (int i = 0; i < 20; ++i) range.write();
    Keys wrong = range.at(10);
    wrong.begin()->second.value = "never was there";
    if (other_count) wrong["r/more"] = {.key = "r/more"};
    const auto copy = copy_with(range, wrong, other_count ? 0 : 99);
    if (!other_count)
      copy->give([&](PrefixFollower& follower) { follower.on_cluster(range.world.now(), 1); });
    range.pass(1s);
    EXPECT_FALSE(copy->resumed);
    EXPECT_EQ(copy->gaps, 1);
    EXPECT_EQ(copy->keys, range.present());
  }
}

TEST(PrefixFollower, GoesOnFromAKnownRevision) {
  Range range(1, {});
  for (int i = 0; i < 20; ++i) range.write();
  const auto copy = range.copy(10);
  range.pass(1s);
  EXPECT_TRUE(copy->resumed);
  EXPECT_EQ(copy->gaps, 0);
  EXPECT_EQ(copy->keys, range.present());
}

TEST(PrefixFollower, SaysThatTheKnownRevisionWasCompacted) {
  Range range(1, {});
  for (int i = 0; i < 20; ++i) range.write();
  range.server.store().compact(15);
  const auto copy = range.copy(10, 2);
  range.pass(1s);
  EXPECT_FALSE(copy->resumed);
  EXPECT_EQ(copy->gaps, 1);
  EXPECT_EQ(copy->keys, range.present());
}

TEST(PrefixFollower, ReadsAllPagesAtTheRevisionOfTheFirst) {
  PrefixFollower follower({"r/", "r0", 0, 2});
  follower.start({});
  const auto next_read = [&] { return std::get<SendGet>(follower.take_actions().back()); };
  const SendGet first = next_read();
  EXPECT_EQ(first.get.limit, 2);
  EXPECT_EQ(first.get.revision, 0);
  follower.on_get({}, first.request, GetResult{7, {{.key = "r/a"}, {.key = "r/b"}}, true, 3});
  const SendGet second = next_read();
  EXPECT_EQ(second.get.key, std::string("r/b\0", 4));
  EXPECT_EQ(second.get.revision, 7);
  follower.on_get({}, second.request, GetResult{9, {{.key = "r/c"}}, false, 1});
  const auto actions = follower.take_actions();
  EXPECT_EQ(std::get<Loaded>(actions.at(0)).kvs.size(), 3U);
  EXPECT_EQ(std::get<StartWatch>(actions.at(1)).watch.start_revision, 8);
}

TEST(PrefixFollower, MissesNothingWhilePaused) {
  Range range(1, {});
  const auto copy = range.copy();
  range.pass(1s);
  copy->give([](PrefixFollower& follower) { follower.pause(); });
  const Keys before = copy->keys;
  for (int i = 0; i < 20; ++i) range.write();
  range.pass(1s);
  EXPECT_EQ(copy->keys, before);
  copy->give([](PrefixFollower& follower) { follower.resume(); });
  range.pass(1s);
  EXPECT_EQ(copy->keys, range.present());
  EXPECT_EQ(copy->loads, 1);
}

// A store with `count` keys, written one by one, so that all such stores have the same revisions.
void fill(sim::ModelStore& store, int count, int odd_one = -1) {
  for (int i = 0; i < count; ++i) {
    const std::string value(100, i == odd_one ? 'b' : 'a');
    ASSERT_TRUE(store.txn({.success = {Put{.key = "r/" + std::to_string(i), .value = value}}}));
  }
}

// The store is replaced behind the client's back, so the watch goes on and notices nothing.
TEST(PrefixFollower, ProbesFindAStoreThatWasReplaced) {
  struct Case {
    const char* what;
    int keys;
    int odd_one;
    int other_writes;
    bool compacted;
    Duration found_within;
  };
  for (const Case& each : {Case{"an earlier revision", 100, -1, 0, false, 6s},
                           Case{"fewer keys", 100, -1, 200, false, 6s},
                           Case{"fewer keys, and no history", 100, -1, 200, true, 11s},
                           Case{"another first value", 200, 0, 0, false, 6s},
                           Case{"another last value", 200, 99, 0, false, 40s}}) {
    Range range(1, {});
    fill(range.server.store(), 200);
    const auto copy = range.copy();
    range.pass(100ms);
    sim::ModelStore other;
    fill(other, each.keys, each.odd_one);
    for (int i = 0; i < each.other_writes; ++i) ASSERT_TRUE(other.txn({.success = {Put{"x"}}}));
    if (each.compacted) other.compact(other.revision());
    range.server.store() = other;
    range.pass(each.found_within);
    EXPECT_EQ(copy->keys, range.present()) << each.what;
    range.pass(60s);
    EXPECT_EQ(copy->gaps, 1) << each.what;
  }
}

TEST(PrefixFollower, ProbesFindAReplacedStoreWhileEventsKeepComing) {
  Range range(1, {});
  fill(range.server.store(), 20);
  const auto copy = range.copy();
  range.pass(1s);
  sim::ModelStore other;
  fill(other, 20, 7);
  other.on_change = range.server.store().on_change;
  range.server.store() = other;
  for (int i = 0; i < 3000; ++i) {
    ASSERT_TRUE(range.server.store().txn({.success = {Put{"r/busy", std::to_string(i)}}}));
    range.pass(2ms);
  }
  range.pass(100ms);
  EXPECT_EQ(copy->gaps, 1);
  EXPECT_EQ(copy->keys, range.present());
}

TEST(PrefixFollower, ProbesTakeNoEventInFlightForAReplacedStore) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    Range range(seed, {.usual_max = 300ms});
    const auto copy = range.copy();
    for (int i = 0; i < 500; ++i) {
      range.write();
      range.pass(range.world.between(0ms, i % 50 == 0 ? 12s : 300ms));
    }
    EXPECT_EQ(copy->loads, 1) << "seed " << seed;
  }
}

// Starts the follower and fires its timers. `carry_out` plays the store and the owner.
void run_for(Duration length, PrefixFollower& follower, const auto& carry_out) {
  Instant now{};
  for (follower.start(now); now < Instant{} + length;) {
    const std::vector<FollowAction> actions = follower.take_actions();
    if (actions.empty()) follower.on_timer(now = std::max(now, follower.timer()));
    for (const FollowAction& action : actions) carry_out(now, action);
  }
}

TEST(PrefixFollower, ReadsTheChangesWhileTheStoreRefusesEveryWatch) {
  struct Case {
    Errc refusal;
    Duration probe_interval;
    int loads_max;
  };
  for (const Case& each : {Case{Errc::resource_exhausted, 5s, 2}, Case{Errc::unavailable, 5s, 2},
                           Case{Errc::resource_exhausted, 0s, 31}}) {
    Range range(1, {});
    sim::ModelStore& store = range.server.store();
    fill(store, 2);
    FollowOptions options = FollowOptions::of_prefix("r/");
    options.retries_refusals = true;
    options.probe_interval = each.probe_interval;
    PrefixFollower follower(options);
    std::vector<std::size_t> loads;  // the number of keys in each
    run_for(30s, follower, [&](Instant now, const FollowAction& action) {
      if (const auto* send = std::get_if<SendGet>(&action)) {
        follower.on_get(now, send->request, store.get(send->get));
      } else if (std::holds_alternative<StartWatch>(action)) {
        follower.on_watch(now, {.kind = WatchNotice::Kind::failed, .error = {each.refusal, "no"}});
      } else if (const auto* loaded = std::get_if<Loaded>(&action)) {
        if (loads.empty()) fill(store, 3);
        loads.push_back(loaded->kvs.size());
      }
    });
    EXPECT_EQ(loads.back(), 3U);
    EXPECT_LE(std::ssize(loads), each.loads_max);
  }
}

TEST(PrefixFollower, AnOwnerThatWaitsForALateWatchMissesNothing) {
  for (const bool is_replaced : {false, true}) {
    Range range(1, {});
    Range other(2, {});
    fill(range.server.store(), 2);
    for (const int count : {1, 1, 9}) fill(other.server.store(), count);
    sim::ModelStore* store = &range.server.store();
    FollowOptions options = FollowOptions::of_prefix("r/");
    options.waits_for_watch = true;
    PrefixFollower follower(options);
    std::vector<bool> gaps;  // of each load
    int watches = 0;
    run_for(30s, follower, [&](Instant now, const FollowAction& action) {
      if (const auto* send = std::get_if<SendGet>(&action)) {
        follower.on_get(now, send->request, store->get(send->get));
      } else if (std::holds_alternative<StartWatch>(action)) {
        ++watches;
        follower.on_watch(now, {.kind = WatchNotice::Kind::created});
      } else if (const auto* loaded = std::get_if<Loaded>(&action)) {
        if (gaps.empty()) fill(*store, 3);
        if (is_replaced) store = &other.server.store();
        gaps.push_back(loaded->gap);
      }
    });
    EXPECT_EQ(gaps, (is_replaced ? std::vector{false, true} : std::vector{false}));
    EXPECT_GT(watches, 1);
  }
}

TEST(PrefixFollower, ACountAloneFollowsEventsAndFindsAReplacedStore) {
  Range range(1, {});
  fill(range.server.store(), 20);
  FollowOptions options = FollowOptions::of_prefix("r/");
  options.detail = Detail::count;
  const auto copy = std::make_shared<Copy>(range.client, options);
  copy->start();
  range.pass(1s);
  EXPECT_TRUE(copy->keys.empty());
  for (int i = 0; i < 50; ++i) range.write();
  range.pass(30s);
  EXPECT_EQ(copy->loads, 1);
  sim::ModelStore other;
  fill(other, 100);
  range.server.store() = other;
  range.pass(6s);
  EXPECT_EQ(copy->gaps, 1);
}

TEST(BlockingFollower, ReportsKeysChangesAndAnOutageInOrder) {
  Range range(1, {});
  BlockingFollower follower(range.client, FollowOptions::of_prefix("r/"));
  const auto updates = [&](Duration length) {
    range.pass(length);
    std::string kinds;
    while (const auto update = follower.next({}, range.executor.now())) {
      const auto* reachability = std::get_if<Reachability>(&*update);
      kinds += reachability != nullptr && reachability->problem ? '!' : "LAR"[update->index()];
    }
    return kinds;
  };
  EXPECT_EQ(updates(1s), "L");
  fill(range.server.store(), 2);
  EXPECT_EQ(updates(1s), "AA");
  range.server.go_away(20s);
  EXPECT_EQ(updates(19s), "!");
  EXPECT_EQ(updates(5s), "R");
  follower.reload();
  EXPECT_EQ(updates(1s), "L");

  // A caller that is slow makes the watch pause, and misses nothing.
  range.server.on_change = nullptr;
  fill(range.server.store(), 10'000);
  range.pass(1s);
  fill(range.server.store(), 3);
  EXPECT_EQ(updates(1s).size(), 10'000U);
  EXPECT_EQ(updates(1s), "AAA");
}

TEST(PrefixFollower, AsksLessAndLessWhileItsRightIsMissing) {
  PrefixFollower follower({.key = "k", .retries_refusals = true});
  const Error denied{Errc::permission_denied, "no"};
  std::map<std::int64_t, int> requests;  // by minute
  run_for(5min, follower, [&](Instant now, const FollowAction& action) {
    if (const auto* send = std::get_if<SendGet>(&action)) {
      follower.on_get(now, send->request,
                      requests.empty() ? Result<GetResult>(GetResult()) : denied);
    } else if (std::holds_alternative<StartWatch>(action)) {
      follower.on_watch(now, {.kind = WatchNotice::Kind::failed, .error = denied});
    } else {
      return;
    }
    ++requests[now.time_since_epoch() / 1min];
  });
  EXPECT_LE(requests[0], 20);
  EXPECT_EQ(requests[4], 4) << "a watch and a probe, twice each";
}

}  // namespace
}  // namespace conclave::machine
