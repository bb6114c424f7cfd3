#include "tests/recipes_sim/semaphore_simulation.h"

#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/recipes_sim/semaphore_process.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

constexpr Duration kActive = 40s;
constexpr Duration kHealing = 40s;
constexpr Duration kProgress = 20s;

class Simulation {
 public:
  explicit Simulation(std::uint64_t seed)
      : world_(seed),
        server_(world_),
        checker_(
            "s", [this] { return world_.now(); }, [this](const std::string& what) { note(what); }),
        setting_{server_, checker_} {
    server_.on_change = [this](const std::vector<Event>& events) { checker_.changed(events); };
    weather_ = draw_weather(world_);
    set_limit(draw_limit());
    const std::uint64_t count = 2 + world_.random().below(3);
    for (std::uint64_t i = 1; i <= count; ++i) add_process("host-" + std::to_string(i));
  }

  SemaphoreOutcome run() {
    schedule_fault();
    advance(kActive);
    heal();
    advance(kHealing);
    check_nothing_left();
    check_progress();
    return {violations_, checker_.tally};
  }

 private:
  void add_process(std::string host) {
    processes_.push_back(std::make_unique<SemaphoreProcess>(setting_, weather_, std::move(host)));
    processes_.back()->start();
  }

  void note(const std::string& violation) {
    const Duration at = world_.now().time_since_epoch() - 1h;
    const auto at_us = std::chrono::duration_cast<std::chrono::microseconds>(at);
    violations_.push_back("at " + std::to_string(at_us.count()) + " us: " + violation);
  }

  void advance(Duration length) {
    const Instant end = world_.now() + length;
    // Stops at the first violation; later ones are mostly its consequences.
    while (violations_.empty() && world_.step(end)) checker_.check_held();
  }

  void schedule_fault() {
    world_.after(world_.between(100ms, 2500ms), [this] {
      if (setting_.ending) return;
      fault();
      schedule_fault();
    });
  }

  void fault() {
    SemaphoreProcess& process = *processes_[world_.random().below(processes_.size())];
    switch (world_.random().below(9)) {
      case 0:
      case 1:
      case 2:
        return process.strike();
      case 3:
        return server_.go_away(world_.between(50ms, 4s));
      case 4:
        return server_.store().compact(server_.store().revision());
      case 5:
      case 6:
        ++checker_.tally.new_limits;
        return set_limit(draw_limit());
      case 7:
        return take_a_permit();
      case 8:
        if (process.executor().crashed()) return;
        process.executor().crash();
        return add_process(process.host());
    }
  }

  semaphore::StoredLimit draw_limit() {
    semaphore::StoredLimit stored;
    stored.limit.total.value = 1 + static_cast<std::int64_t>(world_.random().below(4));
    if (world_.chance(1, 2)) stored.limit.zone = Share{1 + world_.chance(1, 2)};
    if (world_.chance(2, 3)) stored.limit.failure_budget = 4;
    stored.frozen = world_.chance(1, 8);
    return stored;
  }

  void set_limit(const semaphore::StoredLimit& limit) {
    Txn txn;
    txn.success.emplace_back(Put{.key = checker_.keys().limit, .value = limit.encode()});
    static_cast<void>(server_.store().txn(txn));
  }

  void take_a_permit() {
    if (checker_.holders().empty()) return;
    auto victim = checker_.holders().begin();
    std::advance(victim, world_.random().below(checker_.holders().size()));
    take(semaphore::Holder(victim->second));
  }

  void erase(const std::string& key) {
    Txn txn;
    txn.success.emplace_back(Delete{.key = key});
    static_cast<void>(server_.store().txn(txn));
  }

  void heal() {
    setting_.ending = true;
    setting_.runs_succeed = true;
    set_limit({.limit = {.total = {3}}});
    for (const auto& process : processes_) process->heal();
    release_abandoned({});
  }

  // An operator releases abandoned durable permits: their processes have crashed, or got no
  // response to the release, and do not come back.
  void release_abandoned(const std::set<std::int64_t>& before) {
    std::set<std::int64_t> durable;
    std::vector<semaphore::Holder> abandoned;
    for (const auto& [key, holder] : checker_.holders()) {
      if (!holder.durable) continue;
      durable.insert(holder.create_revision);
      if (before.contains(holder.create_revision)) abandoned.push_back(holder);
    }
    for (const semaphore::Holder& holder : abandoned) take(holder);
    world_.after(10s, [this, durable] {
      if (setting_.ending) release_abandoned(durable);
    });
  }

  void take(const semaphore::Holder& holder) {
    checker_.no_longer_held(holder.create_revision);
    erase(holder.key);
  }

  // Only the limit and the records of unfinished runs may remain in the store.
  void check_nothing_left() {
    if (!violations_.empty()) return;
    const semaphore::Keys& keys = checker_.keys();
    for (const auto& [key, kv] : server_.store().keys()) {
      if (key == keys.limit || key.starts_with(keys.runs)) continue;
      checker_.fail(key + " was left behind");
    }
    for (const auto& process : processes_) {
      if (!process->idle()) checker_.fail("somebody still waits, and nobody holds");
    }
  }

  void check_progress() {
    if (!violations_.empty()) return;
    set_limit({.limit = {.total = {3}, .failure_budget = 1000}});
    setting_.ending = false;
    weather_ = {};
    const int before = checker_.tally.granted;
    add_process("host-9");
    advance(kProgress);
    if (!violations_.empty()) return;
    if (checker_.tally.granted == before) return checker_.fail("nobody gets in any more");
    for (const std::string& run : checker_.uncounted()) {
      checker_.fail("the failure of " + run + " was never counted");
    }
  }

  std::vector<std::string> violations_;
  World world_;
  ModelServer server_;
  SemaphoreChecker checker_;
  SemaphoreSetting setting_;
  Weather weather_;
  std::vector<std::unique_ptr<SemaphoreProcess>> processes_;
};

}  // namespace

SemaphoreOutcome run_semaphore_simulation(std::uint64_t seed) {
  return Simulation(seed).run();
}

}  // namespace conclave::sim
