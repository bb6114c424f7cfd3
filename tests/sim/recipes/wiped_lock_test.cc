// A store is wiped under the holder of a lock and its waiters, which all can reach it.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/runner/guardian/deadline.h"
#include "conclave/runner/supervisor/wait_machine.h"
#include "conclave/session/turn/turn.h"

#include "planted_bugs.h"
#include "tests/sim/recipes/seeds.h"
#include "tests/sim/recipes/store_faults.h"
#include "tests/sim/recipes/supervised_process.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

// One `conclave lock -- COMMAND` whose command never ends by itself. WaitMachine and KillSchedule
// make its decisions, as they do for the supervisor and its guardian.
class Locker final : public SupervisedProcess {
 public:
  Locker(ModelServer& server, Duration ttl, int& sessions_lost)
      : SupervisedProcess(server, {}, sessions_lost, "the lock l", ttl, std::nullopt) {}

  bool runs_command() const { return command_.has_value(); }
  bool has_given_up() const { return has_given_up_; }

 private:
  void attempt(Instant /*opened_at*/) override {
    lock_ = session::make_turn(session_, {.name = "l", .value = {}});
    lock_->start(
        [this](const Result<void>& granted) {
          if (!granted) return on_no_turn(granted.error());
          command_.emplace(session_config_.ttl, lock_->valid_until());
          guard();
        },
        nullptr);
  }
  void on_wait_failed(const runner::Outcome& /*outcome*/) override { has_given_up_ = true; }

  // The command ignores SIGTERM.
  void guard() {
    KillSchedule& schedule = command_.value();
    schedule.extend(lock_->valid_until());
    if (lock_->lost().stop_requested()) schedule.end(EndCause::lost, executor_.now());
    if (schedule.decide(executor_.now()).action == KillSchedule::Action::kill) {
      return command_.reset();
    }
    world_.after(extend_interval_for(session_config_.ttl), [this] { guard(); });
  }

  std::shared_ptr<session::Claim> lock_;
  std::optional<KillSchedule> command_;
  bool has_given_up_ = false;
};

struct AfterWipe {
  std::int64_t most_commands = 0;  // at once
  bool has_passed_on = false;
  bool has_waiter_given_up = false;
};

AfterWipe wipe_under_lock(std::uint64_t seed) {
  World world(seed);
  ModelServer server(world);
  const Duration ttl = world.between(2s, 60s);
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
    lockers.push_back(std::make_unique<Locker>(server, ttl, sessions_lost));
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
  seen.has_waiter_given_up = std::ranges::any_of(lockers, &Locker::has_given_up);
  return seen;
}

TEST(WipedLock, WaitersLetTheForgottenHolderEnd) {
  const auto [first, last] = seeds(500);
  for (std::uint64_t seed = first; seed <= last; ++seed) {
    const AfterWipe seen = wipe_under_lock(seed);
    ASSERT_EQ(seen.most_commands, 1) << "seed " << seed;
    ASSERT_TRUE(seen.has_passed_on) << "seed " << seed;
    ASSERT_FALSE(seen.has_waiter_given_up) << "seed " << seed;
  }
}

TEST(WipedLock, CommandsOverlapIfWaitersQueueAgainAtOnce) {
  planted::runner::requeues_at_once = true;
  bool found = false;
  for (std::uint64_t seed = 1; seed <= 500 && !found; ++seed) {
    found = wipe_under_lock(seed).most_commands > 1;
  }
  planted::runner::requeues_at_once = false;
  EXPECT_TRUE(found);
}

TEST(WipedLock, TheDelayIsBounded) {
  EXPECT_EQ(runner::requeue_delay(2s, Duration::max()), 1s);
  EXPECT_EQ(runner::requeue_delay(60s, Duration::max()), 5s);
  EXPECT_EQ(runner::requeue_delay(60s, 4s), 2s);
  EXPECT_EQ(runner::requeue_delay(60s, -1s), 0s);
}

}  // namespace
}  // namespace conclave::sim
