// A store is wiped under the holder of a lock and its waiters, which all can reach it.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/runner/guardian/deadline.h"
#include "conclave/runner/hold_back.h"
#include "conclave/session/turn/turn.h"

#include "tests/recipes_sim/recipe_process.h"
#include "tests/recipes_sim/seeds.h"
#include "tests/recipes_sim/store_faults.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

// One `conclave lock -- COMMAND` whose command never ends by itself.
class Locker final : public RecipeProcess {
 public:
  Locker(ModelServer& server, Duration ttl, Duration hold_back, int& sessions_lost)
      : RecipeProcess(server, {}, false, sessions_lost), ttl_(ttl), hold_back_(hold_back) {
    session_config_.ttl = ttl;
    session_config_.margin = session::default_margin(ttl);
    session_config_.renew_interval = renew_interval_for(ttl);
  }

  void start(Duration hold_back = {}) {
    if (!has_session()) {
      executor_.run_at(executor_.now() + 100ms, [this, hold_back] { start(hold_back); });
      return;
    }
    session_->relax_while_waiting();
    executor_.run_at(executor_.now() + hold_back, [this] { queue(); });
  }

  bool runs_command() const { return runs_command_; }

 private:
  void queue() {
    lock_ = session::make_turn(session_, {.name = "l", .kind = "lock", .value = {}});
    lock_->start(
        [this](const Result<void>& granted) {
          if (!granted) return start(hold_back_);
          runs_command_ = true;
          guard();
        },
        nullptr);
  }

  void guard() {
    runs_command_ = !lock_->lost().stop_requested() &&
                    executor_.now() < lock_->valid_until() - margins_for(ttl_).kill;
    if (runs_command_) world_.after(50ms, [this] { guard(); });
  }

  Duration ttl_;
  Duration hold_back_;
  std::shared_ptr<session::Claim> lock_;
  bool runs_command_ = false;
};

struct AfterWipe {
  std::int64_t most_commands = 0;  // at once
  bool has_passed_on = false;
};

AfterWipe wipe_under_lock(std::uint64_t seed, bool holds_back) {
  World world(seed);
  ModelServer server(world);
  const Duration ttl = world.between(2s, 60s);
  const Duration hold_back = holds_back ? runner::hold_back_after_loss(ttl, Duration::max()) : 0s;
  int sessions_lost = 0;
  std::vector<std::unique_ptr<Locker>> lockers;
  AfterWipe seen;
  const auto advance = [&](Duration length) {
    for (const Instant end = world.now() + length; world.step(end);) {
      seen.most_commands = std::max<std::int64_t>(
          seen.most_commands,
          std::ranges::count_if(lockers, [](const auto& each) { return each->runs_command(); }));
    }
  };
  for (int i = 0; i < 4; ++i) {
    lockers.push_back(std::make_unique<Locker>(server, ttl, hold_back, sessions_lost));
    lockers.back()->start();
    advance(world.between(500ms, ttl));
  }
  const Duration outage = world.between(0s, ttl);
  server.go_away(outage);
  // Each connects again in its own time; guardian/deadline.h allows 300 ms for that.
  for (const auto& each : lockers) each->client().cut_off(outage + world.between(0ms, 300ms));
  wipe_store(server, world.chance(1, 2));
  advance(outage + 2 * ttl + 10s);
  seen.has_passed_on = std::any_of(lockers.begin() + 1, lockers.end(),
                                   [](const auto& each) { return each->runs_command(); });
  return seen;
}

TEST(WipedLock, WaitersLetTheForgottenHolderEnd) {
  const auto [first, last] = seeds(500);
  for (std::uint64_t seed = first; seed <= last; ++seed) {
    const AfterWipe seen = wipe_under_lock(seed, true);
    ASSERT_EQ(seen.most_commands, 1) << "seed " << seed;
    ASSERT_TRUE(seen.has_passed_on) << "seed " << seed;
  }
}

TEST(WipedLock, CommandsOverlapIfNobodyHoldsBack) {
  bool found = false;
  for (std::uint64_t seed = 1; seed <= 500 && !found; ++seed) {
    found = wipe_under_lock(seed, false).most_commands > 1;
  }
  EXPECT_TRUE(found);
}

TEST(WipedLock, HoldBackIsBounded) {
  EXPECT_EQ(runner::hold_back_after_loss(2s, Duration::max()), 1s);
  EXPECT_EQ(runner::hold_back_after_loss(60s, Duration::max()), 5s);
  EXPECT_EQ(runner::hold_back_after_loss(60s, 4s), 2s);
  EXPECT_EQ(runner::hold_back_after_loss(60s, -1s), 0s);
}

}  // namespace
}  // namespace conclave::sim
