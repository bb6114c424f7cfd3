#include <algorithm>
#include <iostream>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include <gtest/gtest.h>

#include "conclave/shards/shards_core.h"

#include "planted_bugs.h"
#include "tests/sim/recipes/recipe_process.h"
#include "tests/sim/recipes/seeds.h"
#include "tests/sim/recipes/store_faults.h"
#include "tests/sim/recipes/store_trace.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

constexpr std::int64_t kShards = 12;
constexpr Duration kJoinDelay = 1s;

struct ShardsSetting {
  Simulation& simulation;
  bool may_leave = true;
  std::map<std::int64_t, std::int64_t> fences{};  // the highest, by shard
};

// A process that works on the shards that it has.
class SharingProcess final : public RecipeProcess {
 public:
  SharingProcess(ShardsSetting& setting, Weather weather, std::string name)
      : RecipeProcess(setting.simulation.server, weather, false,
                      setting.simulation.report.counts["sessions lost"]),
        setting_(setting),
        name_(std::move(name)) {}

  void start() {
    executor_.post([this] { act(); });
  }
  const std::string& name() const { return name_; }
  // Whether the process would write to the shard now. A paused process counts while its session is
  // valid, because it checks only the session when it resumes. One that joined before a restore
  // does not count: the store has forgotten what it has.
  bool works_on(std::int64_t shard) const {
    return !executor_.crashed() && session_ && session_->valid() && works_.contains(shard) &&
           is_of_this_store();
  }
  std::size_t shards() const { return works_.size(); }
  const std::map<std::int64_t, std::int64_t>& works() const { return works_; }
  // Leaves in good order, and joins again.
  void restart() {
    executor_.post([this] { leave(); });
  }

 private:
  bool is_of_this_store() const {
    return joined_store_ == setting_.simulation.server.identity().incarnation;
  }

  void act() {
    executor_.run_at(executor_.now() + world_.between(0ms, 200ms), [this] { act(); });
    if (!has_session()) {
      member_.reset();
      works_.clear();
      return;
    }
    if (!member_) return join();
    if (!setting_.simulation.ending && setting_.may_leave && world_.chance(1, 60)) return leave();
    follow(member_->shards());
  }

  void join() {
    if (!setting_.simulation.ending && world_.chance(2, 3)) return;
    joined_at_ = executor_.now();
    joined_store_ = setting_.simulation.server.identity().incarnation;
    member_ = std::make_shared<shards::ShardsCore>(
        session_, shards::ShardsConfig{.group = "group",
                                       .name = name_,
                                       .shards = kShards,
                                       .join_delay = kJoinDelay,
                                       .lease = session_->lease(),
                                       .nonce = world_.random().next()});
    member_->start();
  }

  void leave() {
    works_.clear();
    member_->leave();
    former_.push_back(std::exchange(member_, nullptr));
    setting_.simulation.count("left");
  }

  void follow(const std::vector<OwnedShard>& owned) {
    std::map<std::int64_t, std::int64_t> before = std::exchange(works_, {});
    for (const OwnedShard& shard : owned) {
      const auto old = before.find(shard.number);
      if (old == before.end() || old->second != shard.fence.revision) begin(shard);
      if (shard.wanted && world_.chance(1, 3)) {
        member_->give_back(shard);
        setting_.simulation.count("handed over");
      } else {
        works_[shard.number] = shard.fence.revision;
      }
    }
  }

  void begin(const OwnedShard& shard) {
    setting_.simulation.count("gained");
    if (executor_.now() < joined_at_ + kJoinDelay) {
      setting_.simulation.fail(name_ + " has a shard as soon as it has come");
    }
    if (!is_of_this_store()) return;
    std::int64_t& highest = setting_.fences[shard.number];
    if (shard.fence.revision <= highest) {
      setting_.simulation.fail(name_ + " has shard " + std::to_string(shard.number) +
                               " under an old fence");
    }
    highest = shard.fence.revision;
  }

  ShardsSetting& setting_;
  const std::string name_;
  Instant joined_at_{};
  std::uint64_t joined_store_ = 0;
  std::shared_ptr<shards::ShardsCore> member_;
  std::vector<std::shared_ptr<shards::ShardsCore>> former_;
  std::map<std::int64_t, std::int64_t> works_;  // fences, by shard
};

// Processes come, go, die, pause and lose their connections, and share shards all the
// while. No two may work on one shard at a time, and afterwards every shard must have its owner.
// At last, on a calm day, one member restarts, or dies while the store is full: the others must
// keep their shards.
class ShardsSimulation final : public Simulation {
 public:
  explicit ShardsSimulation(std::uint64_t seed)
      : Simulation(seed),
        setting_{*this},
        weather_(draw_weather(world)),
        is_harsh_(world.chance(1, 2)),
        keeps_id_(is_harsh_ && world.chance(1, 2)) {
    // A restore that nobody notices brings back members that have left, for as long as their
    // sessions live.
    setting_.may_leave = !keeps_id_;
    if (is_replay()) {
      server.on_change = [this](const auto& events) { print_events(world, events); };
    }
    const std::uint64_t count = 2 + below(3);
    for (std::uint64_t i = 1; i <= count; ++i) add("host-" + std::to_string(seed * 10 + i));
  }

  SimReport run() {
    repeat(200ms, 4s, [this] { fault(); });
    advance(40s);
    ending = true;
    // Also for a process that starts later: others keep their shards only if it is back in time.
    weather_ = {};
    for (const auto& process : processes_) process->heal();
    advance(30s);
    if (!failed()) check_end();
    if (!failed() && !has_namesakes_) lose_one();
    return report;
  }

 private:
  void add(std::string name) {
    processes_.push_back(std::make_unique<SharingProcess>(setting_, weather_, std::move(name)));
    processes_.back()->start();
  }

  void check() override {
    for (std::int64_t shard = 0; shard < kShards; ++shard) {
      const SharingProcess* owner = nullptr;
      for (const auto& process : processes_) {
        if (!process->works_on(shard)) continue;
        if (owner != nullptr) {
          return fail(owner->name() + " and " + process->name() + " both work on shard " +
                      std::to_string(shard));
        }
        owner = process.get();
      }
    }
  }

  void fault() {
    SharingProcess& process = *any_of(processes_);
    switch (below(is_harsh_ ? 12 : 7)) {
      case 0:
      case 1:
        return process.strike();
      case 2:
        return server.go_away(world.between(50ms, 8s));
      case 3:
        return compact();
      case 4:
        return put_stray(below(kShards));
      case 7:
      case 8:
        if (back_up_or_restore(keeps_id_)) restored();
        return;
      case 9:
        wipe_store(server, keeps_id_);
        return restored();
      case 10:
        return fill_store(server, world.between(100ms, 8s));
      case 11:
        if (std::exchange(has_namesakes_, true)) return;
        return add(process.name());
      default:
        if (process.executor().crashed()) return;
        process.executor().crash();
        return add(process.name());
    }
  }

  // The model's restore keeps the revisions of the backup, so fences fall.
  void restored() {
    setting_.fences.clear();
    count("restored");
    if (!is_replay()) return;
    std::cout << (world.now().time_since_epoch() - 1h) / 1ms << " ms, the store goes back to r"
              << server.store().revision() << (keeps_id_ ? ", with its id\n" : "\n");
  }

  void lose_one() {
    std::vector<std::pair<SharingProcess*, std::map<std::int64_t, std::int64_t>>> others;
    for (const auto& process : processes_) {
      if (!process->executor().crashed()) others.emplace_back(process.get(), process->works());
    }
    SharingProcess& one = *others.back().first;
    others.pop_back();
    const std::uint64_t how = below(3);
    if (how == 0) {
      one.restart();
    } else {
      one.executor().crash();
      how == 1 ? add(one.name()) : fill_store(server, 13s);
    }
    advance(12s);
    for (const auto& [process, before] : others) {
      if (!std::ranges::includes(process->works(), before)) {
        fail(process->name() + " has lost a shard because of " + one.name());
      }
    }
    advance(8s);
    if (!failed()) check_end();
  }

  // A user writes to the key of a shard that has no owner.
  void put_stray(std::uint64_t shard) {
    const std::string key = "+shards/group/shard/" + std::to_string(shard);
    Txn txn;
    txn.compares.push_back(absent(key));
    txn.success.emplace_back(Put{.key = key, .value = "x"});
    static_cast<void>(server.store().txn(txn));
  }

  void check_end() {
    std::size_t members = 0;
    for (const auto& process : processes_) members += process->executor().crashed() ? 0 : 1;
    const std::size_t most = (5 * kShards + 4 * members - 1) / (4 * members);
    std::size_t owned = 0;
    for (const auto& process : processes_) {
      if (process->executor().crashed()) continue;
      owned += process->shards();
      if (process->shards() > most) {
        fail(process->name() + " has " + std::to_string(process->shards()) + " shards");
      }
    }
    if (owned != kShards) fail("only " + std::to_string(owned) + " shards have an owner");
    const auto& keys = server.store().keys();
    if (keys.size() == kShards + members) return;
    std::string list;
    for (const auto& [key, kv] : keys) list += "\n" + key + " " + kv.value;
    fail("there should be " + std::to_string(kShards + members) + " keys, and not" + list);
  }

  ShardsSetting setting_;
  Weather weather_;
  const bool is_harsh_;  // the store is also restored, wiped and filled, and a name is used twice
  const bool keeps_id_;  // a restored store has the id of the former one
  bool has_namesakes_ = false;
  std::vector<std::unique_ptr<SharingProcess>> processes_;
};

SimReport run_shards(std::uint64_t seed) {
  return ShardsSimulation(seed).run();
}

TEST(ShardsSimulation, HoldsUnderFaults) {
  expect_no_violation(200, run_shards,
                      {"gained", "handed over", "left", "sessions lost", "restored"});
}

TEST(ShardsSimulation, FindsEachPlantedBug) {
  expect_bugs_found(600, run_shards,
                    {{PLANTED_BUG(shards, hand_over_early)},
                     {PLANTED_BUG(shards, take_without_look)},
                     {PLANTED_BUG(shards, join_undamped)},
                     {PLANTED_BUG(shards, take_after_leaving)},
                     {PLANTED_BUG(shards, ignore_balance)},
                     {PLANTED_BUG(shards, join_beside_predecessor)},
                     {PLANTED_BUG(shards, expect_nobody_back)},
                     {PLANTED_BUG(shards, hand_over_when_full)}});
}

}  // namespace
}  // namespace conclave::sim
