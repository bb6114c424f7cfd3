#include "tests/recipes_sim/lock_modes/modes_simulation.h"

#include <algorithm>
#include <list>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "conclave/election/election.h"
#include "conclave/lock/token_call.h"
#include "conclave/session/turn/async_wait.h"
#include "conclave/session/turn/turn_key.h"

#include "tests/recipes_sim/recipe_process.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;
using TokenVerb = locks::TokenRequest::Verb;

// One acquisition, as its process sees it.
struct ModesHold {
  std::vector<std::string> names;
  bool shared = false;
  std::shared_ptr<session::Claim> turn{};
  int answers = 0;
  bool detached = false;
  Instant token_valid_until = Instant::min();  // by the process's clock
};
using HoldPointer = std::shared_ptr<ModesHold>;

// What the processes of a run share, and the checks against the true state of the store.
struct ModesWorld {
  explicit ModesWorld(std::uint64_t seed) : world(seed), server(world) {}

  void fail(const std::string& what) { outcome.violations.push_back(what); }

  bool has_writer_or_anybody_ahead(const KeyValue& own, bool shared) {
    const std::string prefix = own.key.substr(0, own.key.rfind('/') + 1);
    return std::ranges::any_of(server.store().keys(), [&](const auto& entry) {
      const KeyValue& kv = entry.second;
      return kv.key.starts_with(prefix) && kv.create_revision < own.create_revision &&
             (!shared || kv.value.find("mode=shared") == std::string::npos);
    });
  }

  void check_holders() {
    for (const HoldPointer& hold : holds) {
      const session::Claim& turn = *hold->turn;
      const Instant until = hold->detached ? hold->token_valid_until : turn.session().valid_until();
      if (turn.executor().now() >= until) continue;
      for (const std::string& name : hold->names) {
        const std::string key = session::sibling_key(name, turn.key());
        if (broken.contains(key)) continue;
        const KeyValue* own = server.store().find(key);
        if (own == nullptr || own->create_revision != turn.fence().revision) {
          fail(key + " is held, but is not there");
        } else if (has_writer_or_anybody_ahead(*own, hold->shared)) {
          fail(key + " is held, but it is not its turn");
        }
      }
    }
  }

  // Reports a contender that could have held since the last call, and does not.
  void check_waiters() {
    std::map<std::int64_t, bool> blocked;  // by the create revision of a contender's keys
    for (const auto& [key, kv] : server.store().keys()) {
      if (key.find("+lock-") == std::string::npos) continue;
      const bool shared = kv.value.find("mode=shared") != std::string::npos;
      blocked[kv.create_revision] |= has_writer_or_anybody_ahead(kv, shared);
    }
    std::set<std::int64_t> free;
    for (const auto& [id, waits] : blocked) {
      if (waits || granted.contains(id) || world.now() < may_overlook_break_until[id]) continue;
      if (could_hold.contains(id)) fail(std::to_string(id) + " waits although it is its turn");
      free.insert(id);
    }
    could_hold = std::move(free);
  }

  bool lacks_a_key(const ModesHold& hold) {
    return std::ranges::any_of(hold.names, [&](const std::string& name) {
      const KeyValue* own = server.store().find(session::sibling_key(name, hold.turn->key()));
      return own == nullptr || own->create_revision != hold.turn->fence().revision;
    });
  }

  void change(Op op) { static_cast<void>(server.store().txn({.success = {std::move(op)}})); }

  World world;
  ModelServer server;
  ModesOutcome outcome;
  std::list<HoldPointer> holds;
  std::set<std::string> broken;  // keys that an operator has deleted
  // A waiter may take a second to notice that one of its keys is gone, and keeps the others.
  std::map<std::int64_t, Instant> may_overlook_break_until;
  std::set<std::int64_t> granted;
  std::set<std::int64_t> could_hold;
  int sessions_lost = 0;
  bool ending = false;
};

class ModesProcess final : public RecipeProcess {
 public:
  ModesProcess(ModesWorld& all, Weather weather, bool calm)
      : RecipeProcess(all.server, weather, calm, all.sessions_lost),
        all_(all),
        observer_(Election::observe(client_, "a")) {
    for (int i = 0; i < 3; ++i) rest();
    observe();
  }

  int waits() const { return waits_; }
  const std::optional<Leader>& leader() const { return leader_; }

 private:
  void later(Duration most, Executor::Task task) {
    executor_.run_at(executor_.now() + world_.between(0ms, most), std::move(task));
  }
  void rest() {
    later(800ms, [this] { acquire(); });
  }

  AsyncOptions draw_options() {
    AsyncOptions options;
    const std::uint64_t kind = world_.random().below(10);
    if (kind == 0) options.deadline = executor_.now();
    if (kind == 1) options.deadline = executor_.now() + world_.between(1ms, 3s);
    if (kind != 2) return options;
    std::stop_source stop;
    options.stop = stop.get_token();
    later(world_.chance(1, 3) ? 10ms : 2s, [stop]() mutable { stop.request_stop(); });
    return options;
  }

  void observe() {
    const auto answered = std::make_shared<bool>(false);  // handlers may be copied
    observer_.async_next(draw_options(), [this, answered](auto change) {
      if (std::exchange(*answered, true)) return all_.fail("an observer's handler is called twice");
      if (change) {
        if (!change->gap && change->leader == leader_ && seen_leader_) {
          all_.fail("an observer has missed a change");
        }
        leader_ = change->leader;
        seen_leader_ = true;
        ++all_.outcome.counts["changes"];
      }
      later(20ms, [this] { observe(); });
    });
  }

  void acquire() {
    if (all_.ending) return;
    if (!has_session()) return rest();
    const auto hold = std::make_shared<ModesHold>();
    hold->shared = world_.chance(2, 3);
    session::TurnConfig config;
    config.kind = "lock";
    config.name = world_.chance(3, 4) ? "a" : "b";
    if (world_.chance(1, 3)) config.also = {"b", world_.chance(1, 2) ? "a" : "c"};
    config.shared = hold->shared;
    hold->names = config.names();
    config.value = HolderInfo{"", "host", 1, 1, hold->shared, 0, hold->names}.encode();
    ++waits_;
    session::async_wait_for_turn(session_, config, draw_options(), [this, hold](auto turn) {
      if (++hold->answers > 1) return all_.fail("a handler is called twice");
      --waits_;
      if (!turn) {
        ++all_.outcome.counts[std::string(name_of(turn.error().code))];
        return rest();
      }
      hold->turn = *turn;
      all_.holds.push_back(hold);
      all_.granted.insert(hold->turn->fence().revision);
      ++all_.outcome.counts[hold->names.size() > 1 ? "sets" : hold->shared ? "readers" : "writers"];
      later(200ms, [this, hold] { work(hold); });
    });
  }

  void call(const HoldPointer& hold, TokenVerb verb, Handler<Instant> done) {
    locks::start_token_call(client_,
                            {.verb = verb,
                             .held = hold->turn->guard(),
                             .deadline = executor_.now() + 4s,
                             .new_lease = static_cast<LeaseId>(world_.random().next() >> 1),
                             .ttl = 8s},
                            std::move(done));
  }

  void work(const HoldPointer& hold) {
    if (world_.chance(1, 6)) return detach(hold);
    if (hold->shared || world_.chance(1, 2)) return release(hold);
    hold->shared = true;
    call(hold, TokenVerb::downgrade, [this, hold](const Result<Instant>& done) {
      if (done) ++all_.outcome.counts["downgrades"];
      later(1s, [this, hold] { release(hold); });
    });
  }

  void release(const HoldPointer& hold) {
    all_.holds.remove(hold);
    session::async_release(hold->turn, 2s, [this](const Result<void>&) { rest(); });
  }

  void detach(const HoldPointer& hold) {
    hold->detached = true;
    call(hold, TokenVerb::detach, [this, hold](const Result<Instant>& until) {
      if (!until) return release(hold);
      hold->token_valid_until = *until;
      ++all_.outcome.counts["detached"];
      // Some tokens are used only after their locks have expired.
      later(world_.chance(1, 8) ? 12s : 500ms, [this, hold] { renew_and_unlock(hold); });
    });
  }

  void renew_and_unlock(const HoldPointer& hold) {
    const bool stale = all_.lacks_a_key(*hold);
    call(hold, TokenVerb::renew, [this, hold, stale](const Result<Instant>& until) {
      if (stale) ++all_.outcome.counts["stale tokens"];
      if (until && stale) all_.fail("a stale token was renewed");
      if (until) hold->token_valid_until = *until;
      later(300ms, [this, hold] {
        all_.holds.remove(hold);
        call(hold, TokenVerb::release, [this, hold](const Result<Instant>& done) {
          const KeyValue* left = all_.server.store().find(hold->turn->key());
          if (done && left != nullptr && left->create_revision == hold->turn->fence().revision) {
            all_.fail(left->key + " was unlocked and is still there");
          }
          rest();
        });
      });
    });
  }

  ModesWorld& all_;
  Observer observer_;
  std::optional<Leader> leader_;
  bool seen_leader_ = false;
  int waits_ = 0;
};

// A foreign writer queues for two seconds, or an operator deletes a key, or something fails.
void disturb_modes(ModesWorld& all, std::list<ModesProcess>& processes, bool calm) {
  ModelStore& store = all.server.store();
  Random& random = all.world.random();
  const std::uint64_t kind = random.below(calm ? 2 : 6);
  if (kind == 0) {
    const auto lease = static_cast<LeaseId>(random.next() >> 1);
    if (all.server.grant(2s, lease)) all.change(Put{.key = "a/" + hex(lease), .lease = lease});
  } else if (kind <= 2 && !store.keys().empty()) {
    const auto place = static_cast<std::ptrdiff_t>(random.below(store.keys().size()));
    const std::string key = std::next(store.keys().begin(), place)->first;
    all.broken.insert(key);
    all.may_overlook_break_until[store.find(key)->create_revision] = all.world.now() + 1s;
    all.change(Delete{.key = key});
  } else if (kind == 3) {
    std::next(processes.begin(), static_cast<std::ptrdiff_t>(random.below(processes.size())))
        ->strike();
  } else if (kind == 4) {
    all.server.go_away(all.world.between(50ms, 2s));
  } else if (kind == 5) {
    store.compact(store.revision());
  }
}

}  // namespace

ModesOutcome run_modes_simulation(std::uint64_t seed, bool calm) {
  ModesWorld all(seed);
  const Weather weather = calm ? Weather() : draw_weather(all.world);
  std::list<ModesProcess> processes;
  for (int i = 0; i < 4; ++i) processes.emplace_back(all, weather, calm);
  // A step is 250 ms: 30 s of work, then 90 s for the queues to empty.
  for (int step = 0; step < 480 && all.outcome.violations.empty(); ++step) {
    if (step == 120) {
      all.ending = true;
      for (ModesProcess& process : processes) process.heal();
    }
    if (!all.ending && all.world.chance(1, 6)) disturb_modes(all, processes, calm);
    const Instant end = all.world.now() + 250ms;
    while (all.outcome.violations.empty() && all.world.step(end)) all.check_holders();
    if (calm) all.check_waiters();
  }
  if (!all.outcome.violations.empty()) return all.outcome;
  for (const auto& [key, kv] : all.server.store().keys()) all.fail(key + " was left behind");
  for (const ModesProcess& process : processes) {
    if (process.waits() != 0) all.fail("a handler was never called");
    if (process.leader()) all.fail("an observer has not heard that nobody leads");
  }
  return all.outcome;
}

}  // namespace conclave::sim
