#include <algorithm>
#include <list>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include <gtest/gtest.h>

#include "conclave/election/election.h"
#include "conclave/lock/lock_token.h"
#include "conclave/session/turn/claim_wait.h"
#include "conclave/session/turn/turn.h"
#include "conclave/session/turn/turn_key.h"

#include "planted_bugs.h"
#include "tests/sim/recipes/recipe_process.h"
#include "tests/sim/recipes/seeds.h"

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
  bool has_written = false;                    // by its last commit
  bool may_write = true;

  std::string data_key() const { return "data-" + std::to_string(turn->fence().revision); }
};
using HoldPointer = std::shared_ptr<ModesHold>;

struct ModesHandle : Holding {
  explicit ModesHandle(const ModesHold& hold) : Holding(hold.turn) {}
  using Holding::attach;
};

// What the processes of a run share, and the checks against the true state of the store.
struct ModesWorld final : Simulation {
  using Simulation::Simulation;

  bool has_writer_or_anybody_ahead(const KeyValue& own, bool shared) {
    const std::string prefix = own.key.substr(0, own.key.rfind('/') + 1);
    return std::ranges::any_of(server.store().keys(), [&](const auto& entry) {
      const KeyValue& kv = entry.second;
      return kv.key.starts_with(prefix) && kv.create_revision < own.create_revision &&
             (!shared || kv.value.find("mode=shared") == std::string::npos);
    });
  }

  void check_last_commits() {
    std::erase_if(committing, [this](const HoldPointer& hold) {
      hold->has_written = server.store().find(hold->data_key()) != nullptr;
      if (!hold->has_written) {
        hold->may_write = hold->may_write && !lacks_a_key(*hold);
        return false;
      }
      if (!hold->may_write) fail(hold->data_key() + " was written after its turn or its failure");
      if (!lacks_a_key(*hold)) fail(hold->data_key() + " was written without the release");
      apply(Delete{.key = hold->data_key()});
      return true;
    });
  }

  void check() override {
    check_last_commits();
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

  std::list<HoldPointer> holds;
  std::list<HoldPointer> committing;  // their last commit has not been carried out
  std::set<std::string> broken;       // keys that an operator has deleted
  // A waiter may take a second to notice that one of its keys is gone, and keeps the others.
  std::map<std::int64_t, Instant> may_overlook_break_until;
  std::set<std::int64_t> granted;
  std::set<std::int64_t> could_hold;
  int sessions_lost = 0;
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
        all_.count("changes");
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
    config.kind = session::TurnKind::lock;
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
        all_.count(std::string(name_of(turn.error().code)));
        return rest();
      }
      hold->turn = *turn;
      all_.holds.push_back(hold);
      all_.granted.insert(hold->turn->fence().revision);
      all_.count(hold->names.size() > 1 ? "sets" : hold->shared ? "readers" : "writers");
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
    if (world_.chance(1, 4)) return commit_and_release(hold);
    if (hold->shared || world_.chance(1, 2)) return release(hold);
    hold->shared = true;
    call(hold, TokenVerb::downgrade, [this, hold](const Result<Instant>& done) {
      if (done) all_.count("downgrades");
      later(1s, [this, hold] { release(hold); });
    });
  }

  void release(const HoldPointer& hold) {
    all_.holds.remove(hold);
    session::async_release(hold->turn, 2s, [this](const Result<void>&) { rest(); });
  }

  void commit_and_release(const HoldPointer& hold) {
    all_.holds.remove(hold);
    all_.committing.push_back(hold);
    const ModesHandle handle(*hold);
    std::vector<Guard> guards;
    guards.reserve(hold->names.size());
    for (const std::string& name : hold->names)
      guards.emplace_back(session::sibling_key(name, handle.key()), handle.fence());
    GuardedTxn txn = handle.attach({client_, handle.guard(), guards});
    if (world_.chance(1, 8)) txn.when(exists("nothing"));
    txn.then(Put{.key = hold->data_key()});
    txn.async_commit_and_release(draw_options(), [this, hold](const Result<TxnResult>& done) {
      if (++hold->answers > 2) return all_.fail("a handler is called twice");
      --waits_;
      if (!done && done.error().code == Errc::unknown_outcome) {
        all_.count(hold->has_written ? "last commits without an answer" : "lost last commits");
        return rest();
      }
      all_.count(done ? "last commits" : "refused last commits");
      hold->may_write = false;
      if (done.has_value() != hold->has_written) all_.fail("a last commit has the wrong result");
      if (done && hold->turn->lost().stop_requested()) all_.fail("a release counts as a loss");
      rest();
    });
    ++waits_;
    if (handle.valid()) all_.fail("a handle is valid during its last commit");
  }

  void detach(const HoldPointer& hold) {
    hold->detached = true;
    call(hold, TokenVerb::detach, [this, hold](const Result<Instant>& until) {
      if (!until) return release(hold);
      hold->token_valid_until = *until;
      all_.count("detached");
      // Some tokens are used only after their locks have expired.
      later(world_.chance(1, 8) ? 12s : 500ms, [this, hold] { renew_and_unlock(hold); });
    });
  }

  void renew_and_unlock(const HoldPointer& hold) {
    const bool stale = all_.lacks_a_key(*hold);
    call(hold, TokenVerb::renew, [this, hold, stale](const Result<Instant>& until) {
      if (stale) all_.count("stale tokens");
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
    if (all.server.grant(2s, lease)) all.apply(Put{.key = "a/" + hex(lease), .lease = lease});
  } else if (kind <= 2 && !store.keys().empty()) {
    const std::string key = all.any_of(store.keys()).first;
    all.broken.insert(key);
    all.may_overlook_break_until[store.find(key)->create_revision] = all.world.now() + 1s;
    all.apply(Delete{.key = key});
  } else if (kind == 3) {
    all.any_of(processes).strike();
  } else if (kind == 4) {
    all.server.go_away(all.world.between(50ms, 2s));
  } else if (kind == 5) {
    all.compact();
  }
}

// Readers, writers, contenders for several names, detached locks and foreign writers, all waiting
// by completion handlers, beside observers. Checked:
//
// - Whoever holds, by a valid handle or a token, has its keys, and only readers are ahead of a
//   reader and nobody is ahead of a writer. That is exclusion and fairness.
// - A handle keeps its keys until it is released, also after one of them was taken away.
// - A token frees no key but its own, is not renewed once stale, and no key of it comes back.
// - A last commit writes only together with its release, and its result is true.
// - Each handler is called once; an observer misses no change.
// - Without faults (`calm`), nobody waits for long who could hold. After the faults no key is left,
//   and nobody waits: there is no deadlock.
SimReport run_lock_modes(std::uint64_t seed) {
  const bool calm = seed % 3 == 0;
  ModesWorld all(seed);
  const Weather weather = calm ? Weather() : draw_weather(all.world);
  std::list<ModesProcess> processes;
  for (int i = 0; i < 4; ++i) processes.emplace_back(all, weather, calm);
  const auto check_nobody_leads = [&] {
    for (const ModesProcess& process : processes) {
      if (process.leader()) all.fail("an observer has not heard that nobody leads");
    }
  };
  int steps_without_leader = 0;
  // A step is 250 ms: 30 s of work, then 90 s for the queues to empty.
  for (int step = 0; step < 480 && !all.failed(); ++step) {
    if (step == 120) {
      all.ending = true;
      for (ModesProcess& process : processes) process.heal();
    }
    if (!all.ending && all.world.chance(1, 6)) disturb_modes(all, processes, calm);
    all.advance(250ms);
    if (!calm) continue;
    all.check_waiters();
    // An observer's probes would soon make up for a missed change, so the end is too late to look.
    const bool leads = all.server.store().get({.key = "a/", .range_end = "a0"}).value().count > 0;
    steps_without_leader = leads ? 0 : steps_without_leader + 1;
    if (steps_without_leader == 3) check_nobody_leads();
  }
  if (all.failed()) return all.report;
  for (const auto& [key, kv] : all.server.store().keys()) all.fail(key + " was left behind");
  for (const ModesProcess& process : processes) {
    if (process.waits() != 0) all.fail("a handler was never called");
  }
  check_nobody_leads();
  return all.report;
}

TEST(LockModes, HoldUnderFaults) {
  expect_no_violation(
      120, run_lock_modes,
      {"readers", "writers", "sets", "downgrades", "detached", "stale tokens", "changes",
       "cancelled", "timed_out", "would_block", "last commits", "refused last commits",
       "lost last commits", "last commits without an answer"});
}

TEST(LockModes, FindsEachPlantedBug) {
  expect_bugs_found(300, run_lock_modes,
                    {{PLANTED_BUG(session, reader_passes_foreigners)},
                     {PLANTED_BUG(session, reader_passes_waiting_writer)},
                     {PLANTED_BUG(session, reader_reads_one_page)},
                     {PLANTED_BUG(session, reader_misses_downgrade)},
                     {PLANTED_BUG(session, set_waits_for_first)},
                     {PLANTED_BUG(session, set_waits_for_younger)},
                     {PLANTED_BUG(session, set_leaves_keys)},
                     {PLANTED_BUG(session, set_drops_all_on_loss)},
                     {PLANTED_BUG(session, cancel_only_answers)},
                     {PLANTED_BUG(session, unanswered_commit_keeps_key)},
                     {PLANTED_BUG(session, unanswered_commit_is_refused), "wrong result"},
                     {PLANTED_BUG(lock, stale_token_takes_head)},
                     {PLANTED_BUG(lock, detach_keeps_lease)},
                     {PLANTED_BUG(lock, renew_ignores_missing)},
                     {PLANTED_BUG(lock, rewrite_unguarded)},
                     {PLANTED_BUG(machine, wait_misses_earlier_change)},
                     {PLANTED_BUG(machine, failed_wait_stays)}});
}

}  // namespace
}  // namespace conclave::sim
