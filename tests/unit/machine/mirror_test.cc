#include "conclave/machine/mirror.h"

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "conclave/base/bytes.h"
#include "conclave/machine/driver.h"

#include "tests/support/simulated/model_client.h"

namespace conclave::machine {
namespace {

using namespace std::chrono_literals;
using Keys = std::map<std::string, KeyValue>;

// An owner that keeps the whole range.
class Copy final : public Driver<Copy> {
 public:
  Copy(Store& store, MirrorOptions options) : Driver(store), mirror_(std::move(options)) {}

  void start() {
    mirror_.start(executor().now());
    run();
  }
  template <class Input>
  void give(Input input) {
    input(mirror_);
    run();
  }

  Keys keys;
  std::int64_t revision = 0;
  int loads = 0;
  int gaps = 0;
  bool resumed = false;
  bool failed = false;
  bool has_keys = false;  // those of MirrorOptions::after
  std::function<void()> on_change = [] {};

 private:
  friend Driver;
  Mirror& machine() { return mirror_; }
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
  void report(const MirrorFailed&) { failed = true; }

  Mirror mirror_;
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
        std::make_shared<Copy>(client, MirrorOptions{"r/", prefix_end("r/"), after, page_size});
    made->start();
    return made;
  }

  sim::World world;
  mutable sim::ModelServer server;
  sim::SimExecutor executor;
  sim::ModelClient client;
  std::map<std::int64_t, Keys> history;
};

TEST(Mirror, IsTheRangeAtEveryRevisionItShows) {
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
  MirrorOptions options{"r/", prefix_end("r/"), 10};
  options.known_keys = std::ssize(keys);
  options.cluster_id = cluster_id;
  auto copy = std::make_shared<Copy>(range.client, options);
  copy->has_keys = true;
  copy->keys = keys;
  copy->start();
  return copy;
}

TEST(Mirror, AnOwnerWithTheKeysHearsOnlyWhatCameLater) {
  Range range(1, {});
  for (int i = 0; i < 20; ++i) range.write();
  const auto copy = copy_with(range, range.at(10));
  range.pass(1s);
  EXPECT_TRUE(copy->resumed);
  EXPECT_EQ(copy->loads, 1);
  EXPECT_EQ(copy->gaps, 0);
  EXPECT_EQ(copy->keys, range.present());
}

TEST(Mirror, KeysOfAnotherStoreAreReadAgain) {
  for (const bool other_count : {true, false}) {
    Range range(1, {});
    for (int i = 0; i < 20; ++i) range.write();
    Keys wrong = range.at(10);
    wrong.begin()->second.value = "never was there";
    if (other_count) wrong["r/more"] = {};
    const auto copy = copy_with(range, wrong, other_count ? 0 : 99);
    if (!other_count) copy->give([&](Mirror& mirror) { mirror.on_cluster(range.world.now(), 1); });
    range.pass(1s);
    EXPECT_FALSE(copy->resumed);
    EXPECT_EQ(copy->gaps, 1);
    EXPECT_EQ(copy->keys, range.present());
  }
}

TEST(Mirror, GoesOnFromAKnownRevision) {
  Range range(1, {});
  for (int i = 0; i < 20; ++i) range.write();
  const auto copy = range.copy(10);
  range.pass(1s);
  EXPECT_TRUE(copy->resumed);
  EXPECT_EQ(copy->gaps, 0);
  EXPECT_EQ(copy->keys, range.present());
}

TEST(Mirror, SaysThatTheKnownRevisionWasCompacted) {
  Range range(1, {});
  for (int i = 0; i < 20; ++i) range.write();
  range.server.store().compact(15);
  const auto copy = range.copy(10, 2);
  range.pass(1s);
  EXPECT_FALSE(copy->resumed);
  EXPECT_EQ(copy->gaps, 1);
  EXPECT_EQ(copy->keys, range.present());
}

TEST(Mirror, ReadsAllPagesAtTheRevisionOfTheFirst) {
  Mirror mirror({"r/", "r0", 0, 2});
  mirror.start({});
  const auto next_read = [&] { return std::get<SendGet>(mirror.take_actions().back()); };
  const SendGet first = next_read();
  EXPECT_EQ(first.get.limit, 2);
  EXPECT_EQ(first.get.revision, 0);
  mirror.on_get({}, first.request, GetResult{7, {{.key = "r/a"}, {.key = "r/b"}}, true, 3});
  const SendGet second = next_read();
  EXPECT_EQ(second.get.key, std::string("r/b\0", 4));
  EXPECT_EQ(second.get.revision, 7);
  mirror.on_get({}, second.request, GetResult{9, {{.key = "r/c"}}, false, 1});
  const auto actions = mirror.take_actions();
  EXPECT_EQ(std::get<Loaded>(actions.at(0)).kvs.size(), 3U);
  EXPECT_EQ(std::get<StartWatch>(actions.at(1)).watch.start_revision, 8);
}

TEST(Mirror, MissesNothingWhilePaused) {
  Range range(1, {});
  const auto copy = range.copy();
  range.pass(1s);
  copy->give([](Mirror& mirror) { mirror.pause(); });
  const Keys before = copy->keys;
  for (int i = 0; i < 20; ++i) range.write();
  range.pass(1s);
  EXPECT_EQ(copy->keys, before);
  copy->give([](Mirror& mirror) { mirror.resume(); });
  range.pass(1s);
  EXPECT_EQ(copy->keys, range.present());
  EXPECT_EQ(copy->loads, 1);
}

}  // namespace
}  // namespace conclave::machine
