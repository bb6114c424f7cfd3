#include <algorithm>
#include <chrono>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/semaphore/entries.h"
#include "conclave/semaphore/permit_machine.h"
#include "conclave/session/turn/claim_wait.h"
#include "conclave/session/turn/key_break.h"
#include "conclave/session/turn/turn.h"
#include "conclave/session/turn/turn_key.h"

#include "tests/sim/recipes/recipe_process.h"
#include "tests/sim/recipes/seeds.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* kElection = "e";
constexpr const char* kSemaphore = "s";

// A permit stays the same hold when a stand-in replaces its key, so its revision is left out.
using KeyId = std::pair<std::string, std::int64_t>;
KeyId id_of(std::string key, std::int64_t create_revision) {
  if (key.ends_with(semaphore::kStandInSuffix))
    key.resize(key.size() - semaphore::kStandInSuffix.size());
  const bool is_permit = key.starts_with(roots::kSemaphores);
  return {std::move(key), is_permit ? 0 : create_revision};
}

Contender contender_of(const KeyValue& kv) {
  Contender contender;
  contender.key = kv.key;
  contender.value = kv.value;
  contender.fence = {kv.create_revision};
  contender.mod_revision = kv.mod_revision;
  contender.lease = kv.lease;
  return contender;
}

// The work under one acquisition. It ends when its process says so, or with its session.
struct Work {
  std::shared_ptr<session::Claim> turn;
  std::vector<std::string> names;
  bool is_command = false;  // deletes its keys after a loss, which a library's holder does not
};
using WorkPointer = std::shared_ptr<Work>;

struct BrokenKey {
  Instant marked_at;
  Instant expiry_at_mark;  // of the holder's lease
  Instant stays_until;
};

struct BreakWorld final : Simulation {
  BreakWorld(std::uint64_t seed, bool at_once)
      : Simulation(seed), calm(seed % 3 == 0), deletes_at_once(at_once) {
    server.on_change = [this](const std::vector<Event>& events) {
      for (const Event& event : events) note_move(event.kv);
    };
  }

  // A move keeps the key for as long as the holder's lease had left before the move was decided.
  void note_move(const KeyValue& kv) {
    if (!session::is_broken(kv.value) && !session::is_broken_leader(kv)) return;
    const Instant expiry = server.store().expires_at(session::session_lease_of(contender_of(kv)));
    const KeyId id = id_of(kv.key, kv.create_revision);
    const auto [entry, is_first] =
        broken.try_emplace(id, BrokenKey{world.now(), expiry, first_seen_expiry[id]});
    if (session::is_broken_leader(kv)) count("moves of leaders");
    if (kv.key.ends_with(semaphore::kStandInSuffix)) count("moves of permits");
    if (!is_first) entry->second.stays_until = entry->second.expiry_at_mark;
    count(is_first ? "first moves" : "second moves");
  }

  void check() override {
    for (const WorkPointer& work : works) {
      const session::Claim& turn = *work->turn;
      if (!turn.session().valid()) continue;
      for (const std::string& name : work->names) check_key(*work, name);
    }
  }

  void check_key(const Work& work, const std::string& name) {
    const std::string key =
        name == kSemaphore ? work.turn->key() : session::sibling_key(name, work.turn->key());
    const KeyValue* own = server.store().find(key);
    const auto mark = broken.find(id_of(key, work.turn->fence().revision));
    if ((own != nullptr && own->create_revision == work.turn->fence().revision) ||
        server.store().find(semaphore::stand_in_key(key)) != nullptr) {
      const bool is_late =
          calm && mark != broken.end() && world.now() > mark->second.marked_at + 1s;
      if (is_late && (work.is_command || work.turn->valid())) fail(key + " ignores its break");
    } else if (calm || mark == broken.end() || world.now() < mark->second.stays_until) {
      fail(key + " is gone while its holder works");
    }
  }

  const bool calm;
  const bool deletes_at_once;
  std::list<WorkPointer> works;
  std::map<KeyId, BrokenKey> broken;
  std::map<KeyId, Instant> first_seen_expiry;  // of the holder's lease, when a breaker first saw it
  std::uint64_t writes = 0;
  int sessions_lost = 0;
};

class BreakHolder final : public RecipeProcess {
 public:
  BreakHolder(BreakWorld& all, Weather weather)
      : RecipeProcess(all.server, weather, all.calm, all.sessions_lost), all_(all) {
    for (int i = 0; i < 2; ++i) rest();
  }

 private:
  void later(Duration most, Executor::Task task) {
    executor_.run_at(executor_.now() + world_.between(0ms, most), std::move(task));
  }
  void rest() {
    later(800ms, [this] { acquire(); });
  }

  void acquire() {
    if (all_.ending) return;
    if (!has_session()) return rest();
    if (world_.chance(1, 4)) return acquire_permit();
    std::vector<std::string> names{world_.chance(1, 2) ? "a" : "b"};
    if (world_.chance(1, 4)) names = {"a", "b"};
    session::TurnConfig config{.name = names.front(), .value = {}, .shared = world_.chance(1, 3)};
    config.also = names;
    config.value = HolderInfo{"", "host", 1, 1, config.shared, 0, names}.encode();
    if (world_.chance(1, 3)) {
      names = {kElection};
      config = {.name = kElection, .kind = session::TurnKind::election, .value = "host"};
    }
    session::async_wait_for_turn(session_, config, {},
                                 [this, names](auto turn) { turn ? begin(*turn, names) : rest(); });
  }

  void acquire_permit() {
    semaphore::Demand demand{.name = kSemaphore, .limit = SemaphoreLimit{.total = {2}}};
    const auto permit = semaphore::make_permit(session_, {.demand = std::move(demand)});
    session::async_wait_for(permit, {}, [this, permit](const Result<void>& granted) {
      granted ? begin(permit, {kSemaphore}) : rest();
    });
  }

  void begin(const std::shared_ptr<session::Claim>& turn, const std::vector<std::string>& names) {
    const auto work = std::make_shared<Work>(Work{turn, names, world_.chance(1, 2)});
    all_.works.push_back(work);
    go_on(work, executor_.now() + world_.between(0ms, 4s));
  }

  void go_on(const WorkPointer& work, Instant end) {
    const bool is_lost = work->turn->is_lost();
    if (!is_lost && executor_.now() < end) return later(100ms, [=, this] { go_on(work, end); });
    all_.works.remove(work);
    const bool was_broken = is_lost && work->turn->why_lost().value().code == Errc::not_held;
    if (was_broken) all_.count(work->is_command ? "ended commands" : "keys that were left");
    if (was_broken && !work->is_command && work->names.size() == 1) return rest();
    session::async_release(work->turn, 2s, [this](const Result<void>&) { rest(); });
  }

  BreakWorld& all_;
};

// Sends the requests of Mutex::break_holder() and its twins, and gives up at the first error.
class Breaker final : public RecipeProcess {
 public:
  Breaker(BreakWorld& all, Weather weather)
      : RecipeProcess(all.server, weather, all.calm, all.sessions_lost), all_(all) {}

  // Breaks the hold `wanted`, or else the first one.
  void advance(const std::string& name, const std::optional<KeyId>& wanted) {
    if (!all_.calm && world_.chance(1, 8)) return all_.count("interruptions");
    if (name == kSemaphore) return advance_permit(wanted);
    client_.get(session::read_queue(name, SortOrder::ascending, 0), deadline(),
                [=, this](const Result<GetResult>& read) {
                  if (!read) return;
                  for (const Contender& one : session::queue_state(name, *read).contenders) {
                    if (one.holds && is_wanted(one, wanted)) return ask(name, one, {});
                  }
                });
  }

 private:
  Instant deadline() { return executor_.now() + 3s; }

  static bool is_wanted(const Contender& one, const std::optional<KeyId>& wanted) {
    return !wanted || *wanted == id_of(one.key, one.fence.revision);
  }

  void advance_permit(const std::optional<KeyId>& wanted) {
    const semaphore::Keys keys(kSemaphore);
    const auto take = [=, this](const Result<GetResult>& read) {
      if (!read) return;
      for (const KeyValue& kv : read->kvs) {
        if (!is_wanted(contender_of(kv), wanted)) continue;
        const semaphore::Holder holder = semaphore::Holder::decode(keys, kv).value();
        if (holder.broken) return ask(kSemaphore, contender_of(kv), {});
        const Txn end{.compares = {created_at(kv.key, kv.create_revision)},
                      .success = {Delete{kv.key}}};
        return ask(kSemaphore, semaphore::stand_in_of(holder, kv.lease), end);
      }
    };
    client_.get({.key = keys.holders, .range_end = prefix_end(keys.holders)}, deadline(), take);
  }

  void ask(const std::string& name, const Contender& holder, const Txn& with) {
    const LeaseId id = session::session_lease_of(holder);
    const KeyId hold = id_of(holder.key, holder.fence.revision);
    all_.first_seen_expiry.try_emplace(hold, all_.server.store().expires_at(id));
    client_.lease_info(id, false, deadline(), [=, this](Result<LeaseInfo> lease) {
      if (!lease) return;
      if (all_.deletes_at_once) lease->remaining = Duration(-1);
      const auto write = session::next_break_write(holder, *lease, ++all_.writes << 34);
      const auto again = [=, this] { advance(name, hold); };
      if (!write) return static_cast<void>(executor_.run_at(executor_.now() + 1s, again));
      const auto commit = [=, this](Txn txn) {
        txn.compares.append_range(with.compares);
        txn.success.append_range(with.success);
        client_.txn(std::move(txn), deadline(), [=](const Result<TxnResult>& answer) {
          if (answer) again();
        });
      };
      if (!write->ttl) {
        all_.count("deletions");
        return commit(write->txn);
      }
      client_.grant(*write->ttl, write->lease, deadline(), [=](const Result<Grant>& grant) {
        if (!grant) return;
        Txn txn = write->txn;
        std::get<Put>(txn.success.front()).lease = grant->id;
        commit(txn);
      });
    });
  }

  BreakWorld& all_;
};

// Readers, writers, holders of two locks, leaders and holders of permits, whose holds several
// operators break at once. Checked:
//
// - Without faults, no key goes while its holder works, and the holder learns of a break at once.
// - With faults, a broken key stays at least as long as its holder's lease had left, so a holder
//   that cannot renew its lease has stopped by then. A break takes no other key of the session.
// - Each break completes, even if its breaker is interrupted, and no key is left.
SimReport run_breaks(std::uint64_t seed, bool deletes_at_once) {
  BreakWorld all(seed, deletes_at_once);
  const Weather weather = all.calm ? Weather() : draw_weather(all.world);
  std::list<BreakHolder> holders;
  for (int i = 0; i < 3; ++i) holders.emplace_back(all, weather);
  std::list<Breaker> breakers;
  for (int i = 0; i < 2; ++i) breakers.emplace_back(all, weather);
  all.repeat(100ms, 2s, [&] {
    std::string name = all.world.chance(1, 2) ? "a" : "b";
    if (all.world.chance(1, 2)) name = all.world.chance(1, 2) ? kElection : kSemaphore;
    for (Breaker& breaker : breakers) {
      if (all.world.chance(2, 3)) breaker.advance(name, std::nullopt);
    }
    if (!all.calm && all.world.chance(1, 2)) all.any_of(holders).strike();
  });
  all.advance(40s);
  all.ending = true;
  for (BreakHolder& holder : holders) holder.heal();
  all.advance(90s);
  all.works.clear();
  if (all.failed()) return all.report;
  for (const auto& [key, kv] : all.server.store().keys()) {
    if (key != semaphore::Keys(kSemaphore).limit) all.fail(key + " was left behind");
  }
  return all.report;
}

TEST(LockBreak, HoldsUnderFaults) {
  expect_no_violation(
      200, [](std::uint64_t seed) { return run_breaks(seed, false); },
      {"first moves", "second moves", "deletions", "interruptions", "ended commands",
       "keys that were left", "moves of leaders", "moves of permits"});
}

TEST(LockBreak, FindsABreakerThatDeletesAtOnce) {
  for (const std::uint64_t seed : {1U, 3U}) EXPECT_FALSE(run_breaks(seed, true).violations.empty());
}

}  // namespace
}  // namespace conclave::sim
