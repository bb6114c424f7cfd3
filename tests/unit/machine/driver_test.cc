#include "conclave/machine/driver.h"

#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/machine/store_timer.h"

#include "tests/support/simulated/model_client.h"

namespace conclave::machine {
namespace {

using namespace std::chrono_literals;

struct Heard {
  WatchId id{};
  std::string key;
  friend bool operator==(const Heard&, const Heard&) = default;
};
struct Rang {};

constexpr Duration kRingsAfter = 5s;

// Watches one key under each id, and rings once.
class Listener {
 public:
  using Action = std::variant<StartWatch, StopWatch, Heard, Rang>;

  void listen(WatchId id, const std::string& key) {
    Watch watch;
    watch.key = key;
    watch.start_revision = 2;
    actions_.emplace_back(StartWatch{id, std::move(watch)});
  }
  void end(WatchId id) { actions_.emplace_back(StopWatch{id}); }
  void ring_at(Instant when) { rings_at_ = when; }

  void on_watch(Instant, WatchId id, const WatchNotice& notice) {
    for (const Event& event : notice.events) actions_.emplace_back(Heard{id, event.kv.key});
  }
  void on_timer(Instant now) {
    if (now < rings_at_) return;
    rings_at_ = Instant::max();
    actions_.emplace_back(Rang{});
  }
  Instant timer() const { return rings_at_; }
  std::vector<Action> take_actions() { return std::exchange(actions_, {}); }

 private:
  Instant rings_at_ = Instant::max();
  std::vector<Action> actions_;
};

class Host final : public Driver<Host> {
 public:
  Host(Store& store, std::vector<Heard>& heard) : Driver(store), heard_(heard) {}

  template <class Input>
  void give(Input input) {
    input(listener_);
    run();
  }
  using Driver::stop;
  int rings = 0;

 private:
  friend Driver;
  Listener& machine() { return listener_; }
  void report(Heard heard) { heard_.push_back(std::move(heard)); }
  void report(Rang) { ++rings; }

  Listener listener_;
  std::vector<Heard>& heard_;
};

class DriverTest : public ::testing::Test {
 protected:
  void put(const std::string& key) {
    Txn txn;
    txn.success.emplace_back(Put{.key = key, .value = "x"});
    ASSERT_TRUE(server_.store().txn(txn));
    pass(1s);
  }
  void pass(Duration length) {
    const Instant end = world_.now() + length;
    while (world_.step(end)) {
    }
  }

  sim::World world_{1};
  sim::ModelServer server_{world_};
  sim::SimExecutor executor_{world_, 0s, 0};
  sim::ModelClient client_{server_, executor_, {}};
  std::vector<Heard> heard_;
  std::shared_ptr<Host> host_ = std::make_shared<Host>(client_, heard_);
};

class StoreTimerTest : public DriverTest {
 protected:
  void start(std::vector<Op> timers) {
    send_txn(client_, {.success = std::move(timers)}, executor_.now() + 1s,
             [this](const Result<TxnResult>& answer) { sent_ = answer; });
    pass(100ms);
  }
  bool is_running(TimerWatch& watch, const std::string& key) {
    const KeyValue* timer = server_.store().find(key);
    watch.observe(timer == nullptr ? std::vector<KeyValue>() : std::vector{*timer},
                  executor_.now());
    return watch.is_running(key);
  }

  Result<TxnResult> sent_ = Error{Errc::unavailable, "not sent"};
};

TEST_F(StoreTimerTest, EndsWithItsKeyForAProcessThatHasNotWatched) {
  start({start_timer("short", 2500ms), start_timer("long", 9s), start_timer("twin", 9s)});
  ASSERT_TRUE(sent_);
  EXPECT_EQ(server_.store().leases().size(), 2U);
  const auto running = [this](const std::string& key) {
    TimerWatch fresh;
    return is_running(fresh, key);
  };
  pass(2400ms);
  EXPECT_TRUE(running("short"));
  pass(2s);
  EXPECT_FALSE(running("short"));
  EXPECT_TRUE(running("long") && running("twin"));
}

TEST_F(StoreTimerTest, EndsForAWatcherAlthoughTheStoreRestartsItsLeases) {
  start({start_timer("t", 5s)});
  TimerWatch watch;
  ASSERT_TRUE(is_running(watch, "t"));
  EXPECT_EQ(watch.next_end(), executor_.now() + 5s);
  pass(4s);
  server_.store().renew_all(world_.now());
  EXPECT_TRUE(is_running(watch, "t"));
  pass(1s);
  EXPECT_FALSE(is_running(watch, "t"));
  EXPECT_NE(server_.store().find("t"), nullptr);
  EXPECT_EQ(watch.next_end(), Instant::max());
}

TEST_F(StoreTimerTest, DoesNotCountAnOutage) {
  start({start_timer("t", 5s)});
  TimerWatch watch;
  ASSERT_TRUE(is_running(watch, "t"));
  pass(2s);
  ASSERT_TRUE(is_running(watch, "t"));
  for (int second = 0; second < 60; ++second) {
    server_.store().renew_all(world_.now());
    watch.note_outage();
    pass(1s);
  }
  EXPECT_TRUE(is_running(watch, "t"));
  EXPECT_EQ(watch.next_end(), executor_.now() + 3s);
}

TEST_F(StoreTimerTest, RunsItsWholeLengthWhenItIsStartedAgain) {
  start({start_timer("t", 5s)});
  TimerWatch watch;
  ASSERT_TRUE(is_running(watch, "t"));
  pass(4s);
  start({start_timer("t", 5s)});
  pass(4s);
  EXPECT_TRUE(is_running(watch, "t"));
}

TEST_F(StoreTimerTest, IsRefusedByAFullStore) {
  server_.store().set_full(true);
  start({start_timer("t", 5s)});
  EXPECT_TRUE(is_store_full(sent_.error()));
}

TEST_F(DriverTest, KeepsAnyNumberOfWatchesApart) {
  host_->give([](Listener& listener) {
    for (std::uint32_t i = 0; i < 5; ++i) listener.listen(WatchId{i}, "key" + std::to_string(i));
  });
  for (const char* key : {"key3", "key0", "key4", "other"}) put(key);
  EXPECT_EQ(heard_,
            (std::vector<Heard>{{WatchId{3}, "key3"}, {WatchId{0}, "key0"}, {WatchId{4}, "key4"}}));
}

TEST_F(DriverTest, DeliversNothingOfAWatchThatWasReplacedOrStopped) {
  host_->give([](Listener& listener) {
    listener.listen(WatchId{1}, "a");
    listener.listen(WatchId{2}, "b");
    listener.listen(WatchId{1}, "c");
    listener.end(WatchId{2});
  });
  for (const char* key : {"a", "b", "c"}) put(key);
  EXPECT_EQ(heard_, (std::vector<Heard>{{WatchId{1}, "c"}}));
}

TEST_F(DriverTest, MovesTheTimerWithTheMachine) {
  host_->give([&](Listener& listener) { listener.ring_at(executor_.now() + kRingsAfter); });
  pass(kRingsAfter - 1s);
  host_->give([&](Listener& listener) { listener.ring_at(executor_.now() + kRingsAfter); });
  pass(kRingsAfter - 1s);
  EXPECT_EQ(host_->rings, 0);
  pass(1s);
  EXPECT_EQ(host_->rings, 1);
  pass(kRingsAfter * 2);
  EXPECT_EQ(host_->rings, 1);
}

TEST_F(DriverTest, IsSilentOnceItIsStoppedOrDestroyed) {
  const auto listen = [](Listener& listener) { listener.listen(WatchId{1}, "a"); };
  host_->give(listen);
  host_->stop();
  host_->give(listen);
  put("a");
  EXPECT_TRUE(heard_.empty());
  host_ = std::make_shared<Host>(client_, heard_);
  host_->give(listen);
  host_.reset();
  put("a");
  EXPECT_TRUE(heard_.empty());
}

}  // namespace
}  // namespace conclave::machine
