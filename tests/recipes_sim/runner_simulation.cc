#include "tests/recipes_sim/runner_simulation.h"

#include <algorithm>
#include <deque>
#include <memory>
#include <utility>

#include "tests/recipes_sim/runner_process.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;
using semaphore::Holder;

class RunnerSimulation {
 public:
  explicit RunnerSimulation(std::uint64_t seed)
      : world_(seed),
        server_(world_),
        setting_{.server = server_, .fail = [this](const std::string& what) { note(what); }},
        weather_(draw_weather(world_)),
        loses_history_(world_.chance(1, 2)),
        empty_(server_.store()),
        backup_(empty_) {
    server_.on_change = [this](const std::vector<Event>& events) { changed(events); };
    for (int i = 0; i < 4; ++i) {
      const std::string id = "host-" + std::to_string(i);
      hosts_.push_back({.machine = id, .id = id, .zone = i % 2 == 0 ? "x" : "y", .pinned = i != 3});
      // A store that has lost a permit cannot keep a second machine with its id out.
      if (loses_history_ || i < 2) continue;
      hosts_.push_back(RunnerHost(hosts_.back()));
      hosts_.back().machine += "-twin";
    }
    current_.resize(hosts_.size());
  }

  RunnerOutcome run() {
    start_processes();
    schedule_fault();
    advance(60s);
    setting_.healed = true;
    setting_.commands_last_until = world_.now() + 30s;
    weather_ = {};
    server_.store().set_full(false);
    for (const auto& process : processes_) process->heal();
    advance(29s);
    check_in_step();
    advance(60s);
    check_nothing_left();
    return {violations_, setting_.tally};
  }

 private:
  void note(const std::string& violation) {
    const auto at = world_.now().time_since_epoch() - 1h;
    violations_.push_back("at " + std::to_string(at / 1ms) + " ms: " + violation);
  }

  void advance(Duration length) {
    const Instant end = world_.now() + length;
    while (violations_.empty() && world_.step(end)) check_exclusion();
  }

  std::vector<Holder> holders() {
    std::vector<Holder> all;
    for (const auto& [key, kv] : server_.store().keys()) {
      if (std::optional<Holder> holder = Holder::decode(keys_, kv)) all.push_back(*holder);
    }
    return all;
  }

  // Once the faults are over, a machine only goes on with what it has begun.
  void start_processes() {
    const std::vector<Holder> held = holders();
    for (std::size_t i = 0; i < hosts_.size(); ++i) {
      if (current_[i] != nullptr && !current_[i]->ended()) continue;
      const bool begun = hosts_[i].run || std::ranges::count(held, hosts_[i].id, &Holder::id) > 0;
      if ((setting_.healed && !begun) || !world_.chance(1, 2)) continue;
      processes_.push_back(std::make_unique<RunnerProcess>(setting_, hosts_[i], weather_));
      current_[i] = processes_.back().get();
      current_[i]->start();
    }
    world_.after(500ms, [this] { start_processes(); });
  }

  void schedule_fault() {
    world_.after(world_.between(100ms, 3s), [this] {
      if (setting_.healed) return;
      fault();
      schedule_fault();
    });
  }

  void fault() {
    RunnerProcess* process = current_[world_.random().below(current_.size())];
    const std::uint64_t kind = world_.random().below(12);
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
        return server_.go_away(world_.between(50ms, 10s));
      case 5:
        server_.store().set_full(true);
        return world_.after(world_.between(1s, 6s), [this] { server_.store().set_full(false); });
      case 6:
        return release_a_permit();
      case 7:
        return server_.store().compact(server_.store().revision());
      case 8:
      case 9:
        backup_ = server_.store();
        return backup_.set_full(false);
      default:
        if (!loses_history_) return;
        // Nothing is restored so fast that a session would not notice.
        server_.go_away(world_.between(7s, 9s));
        server_.restore(kind == 10 ? backup_ : empty_, world_.chance(1, 2));
        before_ = server_.store().keys();
    }
  }

  void release_a_permit() {
    const std::vector<Holder> held = holders();
    if (held.empty()) return;
    const Holder& victim = held[world_.random().below(held.size())];
    setting_.released.insert(lineage_of(victim));
    Txn txn;
    txn.success.emplace_back(Delete{.key = victim.key});
    static_cast<void>(server_.store().txn(txn));
  }

  // Of the permit that the id had until now: after a release, another machine may get a new one.
  bool has_ended_overdue(const std::string& id) const {
    return std::ranges::any_of(before_, [&](const auto& entry) {
      const std::optional<Holder> holder = Holder::decode(keys_, entry.second);
      return holder && holder->id == id && setting_.ended_overdue.contains(lineage_of(*holder));
    });
  }

  void changed(const std::vector<Event>& events) {
    const std::vector<Holder> held = holders();
    for (const Event& event : events) {
      if (event.type == Event::Type::put) {
        const std::optional<Holder> holder = Holder::decode(keys_, event.kv);
        if (holder && !loses_history_ && setting_.released.contains(lineage_of(*holder))) {
          note(lineage_of(*holder) + " was released by an operator, and is back");
        }
        continue;
      }
      const KeyValue& gone = before_.at(event.kv.key);
      if (const std::optional<Holder> holder = Holder::decode(keys_, gone)) {
        const std::string lineage = lineage_of(*holder);
        if (setting_.in_mid_work.contains(lineage) && !setting_.released.contains(lineage) &&
            std::ranges::count(held, holder->id, &Holder::id) == 0) {
          note(lineage + " was freed in the middle of its work");
        }
      }
      const std::optional<semaphore::Run> run = semaphore::Run::decode(keys_, gone);
      if (run && has_ended_overdue(run->id) && !run->counted && !loses_history_) {
        note(run->id + " was overdue, and has gone uncounted");
      }
    }
    before_ = server_.store().keys();
  }

  bool is_at_work(const RunnerProcess* process) const {
    return process != nullptr && process->runs_command() && !process->lineage().empty() &&
           !setting_.released.contains(process->lineage());
  }

  // A twin follows its host in `hosts_`.
  void check_exclusion() {
    for (std::size_t i = 1; i < hosts_.size(); ++i) {
      if (hosts_[i].id == hosts_[i - 1].id && is_at_work(current_[i]) &&
          is_at_work(current_[i - 1])) {
        note("two machines run the command of " + hosts_[i].id);
      }
    }
  }

  void check_in_step() {
    const std::vector<Holder> held = holders();
    for (const RunnerProcess* process : current_) {
      if (!violations_.empty() || !is_at_work(process) || !process->host().pinned) continue;
      const RunnerHost& host = process->host();
      if (std::ranges::count(held, process->lineage(), lineage_of) != 1) {
        note(process->lineage() + " is at work, and the store does not know");
      }
      const KeyValue* stored = server_.store().find(keys_.checkpoint(host.id));
      if (host.checkpoint && (stored == nullptr || stored->value != *host.checkpoint)) {
        note("the store lacks the checkpoint of " + host.id);
      }
    }
  }

  void check_nothing_left() {
    if (!violations_.empty()) return;
    for (const Holder& holder : holders()) note(lineage_of(holder) + " is still held");
    for (const RunnerHost& host : hosts_) {
      if (host.run) note(host.machine + " has never recorded its result");
    }
  }

  std::vector<std::string> violations_;
  World world_;
  ModelServer server_;
  RunnerSetting setting_;
  Weather weather_;
  bool loses_history_;
  semaphore::Keys keys_{"s"};
  ModelStore empty_;
  ModelStore backup_;
  std::map<std::string, KeyValue> before_;  // the keys before the latest revision
  std::deque<RunnerHost> hosts_;
  std::vector<std::unique_ptr<RunnerProcess>> processes_;
  std::vector<RunnerProcess*> current_;  // of each host
};

}  // namespace

RunnerOutcome run_runner_simulation(std::uint64_t seed) {
  return RunnerSimulation(seed).run();
}

}  // namespace conclave::sim
