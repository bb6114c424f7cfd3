#include "tests/sim/recipes/runner_simulation.h"

#include <algorithm>
#include <deque>
#include <memory>
#include <set>
#include <utility>

#include "tests/sim/recipes/runner_process.h"
#include "tests/sim/recipes/seeds.h"
#include "tests/sim/recipes/store_trace.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;
using semaphore::Holder;

class RunnerSimulation final : public Simulation {
 public:
  explicit RunnerSimulation(std::uint64_t seed)
      : Simulation(seed),
        setting_{*this, /*loses_history=*/world.chance(1, 2)},
        weather_(draw_weather(world)),
        empty_(server.store()),
        backup_(empty_) {
    server.on_change = [this](const std::vector<Event>& events) { changed(events); };
    for (int i = 0; i < 4; ++i) {
      const std::string id = "host-" + std::to_string(i);
      hosts_.push_back({.machine_id = id,
                        .id = id,
                        .zone = i % 2 == 0 ? "x" : "y",
                        .pinned = i != 3,
                        .clock_error = draw_clock_error()});
      // A store that has lost a permit cannot keep a second host with its id out.
      if (setting_.loses_history || i < 2) continue;
      hosts_.push_back(RunnerHost(hosts_.back()));
      hosts_.back().machine_id += "-twin";
      hosts_.back().clock_error = draw_clock_error();
    }
    // The last place is for a second process on the first host.
    current_.resize(hosts_.size() + (setting_.loses_history ? 0 : 1));
  }

  SimReport run() {
    start_processes();
    repeat(100ms, 3s, [this] { fault(); });
    repeat(1s, 8s, [this] { snapshot_or_roll_back(); });
    advance(60s);
    ending = true;
    setting_.commands_last_until = world.now() + 30s;
    weather_ = {};
    server.store().set_full(false);
    for (const auto& process : processes_) process->heal();
    advance(19s);
    // As after a restore from a backup that has the permit, but not yet its checkpoint.
    if (setting_.loses_history) apply(Delete{.key = keys_.checkpoint(any_of(hosts_).id)});
    advance(10s);
    check_in_step();
    advance(60s);
    check_nothing_left();
    return report;
  }

 private:
  Duration draw_clock_error() {
    return world.chance(1, 2) ? world.between(0min, 100min) - 50min : 0min;
  }

  std::vector<Holder> holders() {
    std::vector<Holder> all;
    for (const auto& [key, kv] : server.store().keys()) {
      if (std::optional<Holder> holder = Holder::decode(keys_, kv)) all.push_back(*holder);
    }
    return all;
  }

  // Once the faults are over, a host only goes on with what it has begun.
  void start_processes() {
    const std::vector<Holder> held = holders();
    for (std::size_t i = 0; i < current_.size(); ++i) {
      if (current_[i] != nullptr && !current_[i]->ended()) continue;
      RunnerHost& host = hosts_[i % hosts_.size()];
      const bool begun = host.saved_run() || std::ranges::count(held, host.id, &Holder::id) > 0;
      if ((ending && !begun) || !world.chance(1, 2)) continue;
      std::optional<Duration> timeout;
      if (!ending && world.chance(1, 6)) timeout = world.chance(1, 4) ? 0s : world.between(1s, 9s);
      processes_.push_back(std::make_unique<RunnerProcess>(setting_, host, weather_, timeout,
                                                           /*resume_only=*/ending));
      current_[i] = processes_.back().get();
      current_[i]->start();
    }
    world.after(500ms, [this] { start_processes(); });
  }

  void fault() {
    RunnerProcess* process = current_[world.random().below(current_.size())];
    const std::uint64_t kind = world.random().below(12);
    if (kind < 4 && (process == nullptr || process->ended())) return;
    switch (kind) {
      case 0:
      case 1:
        return process->strike();
      case 2:
        return process->signal();
      case 3:
        return process->power_off();
      case 4:
        return server.go_away(world.between(50ms, 10s));
      case 5:
        server.store().set_full(true);
        return world.after(world.between(1s, 6s), [this] { server.store().set_full(false); });
      case 6:
        return release_a_permit();
      case 7:
        return compact();
      case 8:
      case 9:
        backup_ = server.store();
        return backup_.set_full(false);
      default:
        if (!setting_.loses_history) return;
        // Nothing is restored so fast that a session would not notice.
        server.go_away(world.between(7s, 9s));
        server.restore(kind == 10 ? backup_ : empty_, world.chance(1, 2));
        before_ = server.store().keys();
    }
  }

  void snapshot_or_roll_back() {
    const std::size_t index = below(hosts_.size());
    if (world.chance(2, 3)) return hosts_[index].disk.take_snapshot();
    for (RunnerProcess* process : current_) {
      if (process != nullptr && &process->host() == &hosts_[index]) process->power_off();
    }
    hosts_[index].disk.roll_back();
    const auto run = hosts_[index].saved_run();
    if (!run) return;
    count("rolled back");
    // A restored permit can make a host repeat a run that had ended. If the host's disk goes back
    // to that end, and the store loses its history too, nobody can know of the repetition.
    if (setting_.loses_history && run->result && run->result->frees) {
      setting_.in_mid_work.erase(lineage_of(run->holder));
    }
  }

  void release_a_permit() {
    const std::vector<Holder> held = holders();
    if (held.empty()) return;
    const Holder& victim = held[world.random().below(held.size())];
    setting_.released.insert(lineage_of(victim));
    setting_.released_at[victim.id] = world.now();
    apply(Delete{.key = victim.key});
  }

  // Of the permit that the id had until now: after a release, another host may get a new one.
  bool has_ended_overdue(const std::string& id) const {
    return std::ranges::any_of(before_, [&](const auto& entry) {
      const std::optional<Holder> holder = Holder::decode(keys_, entry.second);
      return holder && holder->id == id && setting_.ended_overdue.contains(lineage_of(*holder));
    });
  }

  void changed(const std::vector<Event>& events) {
    if (is_replay()) print_events(world, events);
    const std::vector<Holder> held = holders();
    for (const Event& event : events) {
      if (event.type == Event::Type::put) {
        const std::optional<Holder> holder = Holder::decode(keys_, event.kv);
        if (holder && !setting_.loses_history && setting_.released.contains(lineage_of(*holder))) {
          fail(lineage_of(*holder) + " was released by an operator, and is back");
        }
        if (holder && !setting_.loses_history && freed_.contains(lineage_of(*holder))) {
          fail(lineage_of(*holder) + " has ended, and is back");
        }
        continue;
      }
      const KeyValue& gone = before_.at(event.kv.key);
      if (const std::optional<Holder> holder = Holder::decode(keys_, gone)) {
        const std::string lineage = lineage_of(*holder);
        if (std::ranges::count(held, holder->id, &Holder::id) > 0) continue;
        freed_.insert(lineage);
        if (setting_.in_mid_work.contains(lineage) && !setting_.released.contains(lineage)) {
          fail(lineage + " was freed in the middle of its work");
        }
      }
      const std::optional<semaphore::Run> run = semaphore::Run::decode(keys_, gone);
      if (run && has_ended_overdue(run->id) && !run->counted && !setting_.loses_history) {
        fail(run->id + " was overdue, and has gone uncounted");
      }
    }
    before_ = server.store().keys();
  }

  bool is_at_work(const RunnerProcess* process) const {
    return process != nullptr && process->runs_command() && !process->lineage().empty() &&
           !setting_.released.contains(process->lineage());
  }

  void check() override {
    for (std::size_t i = 1; i < current_.size(); ++i) {
      if (!is_at_work(current_[i])) continue;
      const std::string& id = current_[i]->host().id;
      for (std::size_t other = 0; other < i; ++other) {
        if (is_at_work(current_[other]) && current_[other]->host().id == id) {
          fail("two processes run the command of " + id);
        }
      }
    }
  }

  void check_in_step() {
    const std::vector<Holder> held = holders();
    for (const RunnerProcess* process : current_) {
      if (failed() || !is_at_work(process) || !process->host().pinned) continue;
      RunnerHost& host = process->host();
      if (std::ranges::count(held, process->lineage(), lineage_of) != 1) {
        fail(process->lineage() + " is at work, and the store does not know");
      }
      const KeyValue* stored = server.store().find(keys_.checkpoint(host.id));
      const auto checkpoint = host.saved_run().value().files(host.disk).checkpoint().value();
      if (checkpoint && (stored == nullptr || stored->value != *checkpoint)) {
        fail("the store lacks the checkpoint of " + host.id);
      }
    }
  }

  void check_nothing_left() {
    if (failed()) return;
    for (const Holder& holder : holders()) fail(lineage_of(holder) + " is still held");
    for (const RunnerHost& host : hosts_) {
      if (!host.disk.files.empty()) fail(host.machine_id + " has never recorded its result");
    }
  }

  RunnerSetting setting_;
  Weather weather_;
  semaphore::Keys keys_{"s"};
  ModelStore empty_;
  ModelStore backup_;
  std::map<std::string, KeyValue> before_;  // the keys before the latest revision
  std::set<std::string> freed_;             // lineages whose permit is gone
  std::deque<RunnerHost> hosts_;
  std::vector<std::unique_ptr<RunnerProcess>> processes_;
  std::vector<RunnerProcess*> current_;  // of each host, in the order of `hosts_`
};

}  // namespace

SimReport run_runner_simulation(std::uint64_t seed) {
  return RunnerSimulation(seed).run();
}

}  // namespace conclave::sim
