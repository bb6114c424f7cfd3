// Sessions whose many threads lock and unlock at the same instants, so that their requests merge.

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/session/turn/turn.h"
#include "conclave/session/turn/turn_key.h"

#include "planted_bugs.h"
#include "tests/sim/recipes/recipe_process.h"
#include "tests/sim/recipes/seeds.h"
#include "tests/sim/recipes/store_faults.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

// Nobody has the right to take this lock.
const char* const kForbiddenLock = "forbidden";
const char* const kLastCommits = "=last/";

std::string queue_of_key(const std::string& key) {
  return key.substr(0, key.rfind('/') + 1);
}

// Compares what the holders are told with the keys in the store.
class CrowdChecker {
 public:
  explicit CrowdChecker(Simulation& simulation) : simulation_(simulation) {
    simulation.server.on_change = [this](const std::vector<Event>& events) { changed(events); };
  }

  void granted(const std::shared_ptr<session::Claim>& turn) {
    simulation_.count("granted");
    if (turn->key().starts_with(kForbiddenLock)) simulation_.fail("a forbidden lock was granted");
    held_.emplace_back(turn);
  }

  void released(const session::Claim& turn, const Result<void>& result) {
    if (is_excused(turn)) return;
    if (result && is_first(turn)) simulation_.fail(turn.key() + " was released and is still there");
    if (!result && result.error().code == Errc::not_held && turn.session().valid())
      simulation_.fail("a release blames somebody else: " + result.error().message);
  }

  // After a restore or an operator's deletion, a holder needs time to hear of its loss.
  void excuse(LeaseId lease) { excused_.insert(lease); }

  void check_held() {
    std::erase_if(held_, [](const auto& turn) { return turn.expired(); });
    for (const auto& weak : held_) {
      const auto turn = weak.lock();
      if (turn->valid() && !is_excused(*turn) && !is_first(*turn))
        simulation_.fail(turn->key() + " is held, but is not alone at the head of its queue");
    }
  }

 private:
  bool is_excused(const session::Claim& turn) const {
    return excused_.contains(turn.session().lease());
  }

  bool is_first(const session::Claim& turn) const {
    const std::map<std::string, KeyValue>& keys = simulation_.server.store().keys();
    const std::string queue = queue_of_key(turn.key());
    bool has_key = false;
    for (auto it = keys.lower_bound(queue); it != keys.end() && it->first.starts_with(queue);
         ++it) {
      if (!session::is_directly_below(queue, it->first)) continue;
      if (it->second.create_revision > turn.fence().revision) continue;
      if (it->first != turn.key()) return false;
      has_key = it->second.create_revision == turn.fence().revision;
    }
    return has_key;
  }

  void changed(const std::vector<Event>& events) {
    std::vector<std::string> joined;
    for (const Event& event : events) {
      if (event.type != Event::Type::put) continue;
      if (event.kv.key.starts_with(kLastCommits)) {
        simulation_.count("last commit");
        if (events.size() != 2) simulation_.fail("a user's transaction shares its revision");
        continue;
      }
      const std::string queue = queue_of_key(event.kv.key);
      for (const std::string& other : joined) {
        if (queue != other && (queue.starts_with(other) || other.starts_with(queue)))
          simulation_.fail("keys of nested locks share a revision");
      }
      joined.push_back(queue);
    }
    if (joined.size() > 1) simulation_.count("merged");
  }

  Simulation& simulation_;
  std::vector<std::weak_ptr<session::Claim>> held_;
  std::set<LeaseId> excused_;
};

class CrowdedProcess final : public RecipeProcess {
 public:
  CrowdedProcess(Simulation& simulation, CrowdChecker& checker, Weather weather,
                 bool tries_forbidden)
      : RecipeProcess(simulation.server, weather, /*calm=*/false,
                      simulation.report.counts["sessions lost"]),
        simulation_(simulation),
        checker_(checker),
        tries_forbidden_(tries_forbidden) {
    for (std::uint64_t i = 16 + world_.random().below(16); i > 0; --i) rest();
  }

  bool is_idle() const { return executor_.crashed() || busy_ == 0; }
  LeaseId lease() const { return session_ ? session_->lease() : 0; }

 private:
  // All threads act on the same beat.
  void on_next_beat(std::function<void()> action) {
    const Instant now = executor_.now();
    executor_.run_at(now + 700ms - now.time_since_epoch() % 700ms, std::move(action));
  }

  void rest() {
    on_next_beat([this] { lock(); });
  }

  std::string draw_name() {
    if (tries_forbidden_ && world_.chance(1, 200)) return kForbiddenLock;
    const std::string name = "n" + std::to_string(world_.random().below(60));
    return world_.chance(1, 8) ? name + "/inner" : name;
  }

  void lock() {
    if (simulation_.ending) return;
    if (!has_session()) return rest();
    session::TurnConfig config{
        .name = draw_name(), .value = "", .only_if_free = world_.chance(1, 20)};
    if (world_.chance(1, 10)) config.deadline = executor_.now() + world_.between(1us, 10ms);
    const auto turn = session::make_turn(session_, std::move(config));
    ++busy_;
    turn->start([this, turn](const Result<void>& result) { on_result(turn, result); }, nullptr);
    if (world_.chance(1, 20)) {
      executor_.run_at(executor_.now() + world_.between(0us, 2ms), [turn] { turn->cancel(); });
    }
  }

  void on_result(const std::shared_ptr<session::Claim>& turn, const Result<void>& result) {
    if (result) {
      checker_.granted(turn);
      return on_next_beat([this, turn] { unlock(turn); });
    }
    const Errc code = result.error().code;
    const bool is_forbidden = turn->key().starts_with(kForbiddenLock);
    if (code == Errc::invalid_argument || (code == Errc::permission_denied && !is_forbidden))
      simulation_.fail("a lock was refused for the sake of another: " + result.error().message);
    if (code == Errc::permission_denied) simulation_.count("forbidden");
    end_turn();
  }

  void unlock(const std::shared_ptr<session::Claim>& turn) {
    const Instant deadline = executor_.now() + 2s;
    if (world_.chance(1, 10)) {
      Txn txn{.compares = {turn->guard().compare()}, .success = {Put{kLastCommits + turn->key()}}};
      return turn->commit_and_release(std::move(txn), deadline,
                                      [this](const auto&) { end_turn(); });
    }
    turn->release(deadline, [this, turn](const Result<void>& result) {
      checker_.released(*turn, result);
      end_turn();
    });
  }

  // Half of the threads skip a beat, so that creates and deletes meet.
  void end_turn() {
    --busy_;
    world_.chance(1, 2) ? rest() : on_next_beat([this] { rest(); });
  }

  Simulation& simulation_;
  CrowdChecker& checker_;
  bool tries_forbidden_;
  int busy_ = 0;
};

class LockCrowd final : public Simulation {
 public:
  explicit LockCrowd(std::uint64_t seed) : Simulation(seed) {
    server.lacks_batches = true;
    server.on_write = [this](const Txn& txn) { return on_write(txn); };
    for (int i = 0; i < 2; ++i) add_process();
  }

  SimReport run() {
    repeat(100ms, 4s, [this] { fault(); });
    advance(12s);
    ending = true;
    for (CrowdedProcess& process : processes_) process.heal();
    advance(40s);
    for (const auto& [key, kv] : server.store().keys()) {
      if (!failed() && kv.lease != 0) fail(key + " was left behind");
    }
    for (CrowdedProcess& process : processes_) {
      if (!failed() && !process.is_idle()) fail("somebody still waits in an empty queue");
      process.check_at_rest(*this);
    }
    return report;
  }

 private:
  void check() override { checker_.check_held(); }
  void add_process() { processes_.emplace_back(*this, checker_, weather_, tries_forbidden_); }

  Result<TxnResult> on_write(const Txn& txn) {
    if (checked_puts(txn, kForbiddenLock) > 0) return missing_right();
    const bool is_merged = txn.compares.size() > 1 && txn.success.size() > 1 && txn.failure.empty();
    if (is_merged && refuses_merges_) {
      count("merge refused");
      // A session hears of the refusal only after the merges of one beat have been sent.
      if (report.counts["merge refused"] >
          15 * (report.counts["sessions lost"] + std::ssize(processes_)))
        fail("a session keeps sending what the store refuses");
      return too_many_operations();
    }
    if (is_merged && fills_ && !ending && checked_puts(txn, "") > 0 && world.chance(1, 10)) {
      count("filled by a merge");
      return fill_store_with(server, txn, world.between(1ms, 2s));
    }
    Result<TxnResult> answer = server.store().txn(txn);
    if (is_merged && answer && !answer->succeeded) count("merge failed");
    return answer;
  }

  void fault() {
    CrowdedProcess& process = any_of(processes_);
    switch (below(8)) {
      case 0:
        return process.strike();
      case 1:
        return server.go_away(world.between(50ms, 2s));
      case 2:
        return compact();
      case 3:
        return delete_a_key();
      case 4:
        process.executor().crash();
        return add_process();
      default:
        if (restores_) restore();
    }
  }

  void delete_a_key() {
    if (server.store().keys().empty()) return;
    const KeyValue kv = any_of(server.store().keys()).second;
    checker_.excuse(kv.lease);
    apply(Delete{kv.key});
  }

  void restore() {
    if (!back_up_or_restore(/*same_id=*/false)) return;
    count("restored");
    for (const CrowdedProcess& process : processes_) checker_.excuse(process.lease());
  }

  CrowdChecker checker_{*this};
  const Weather weather_ = draw_weather(world);
  const bool tries_forbidden_ = world.chance(1, 3);
  const bool refuses_merges_ = world.chance(1, 8);
  const bool fills_ = world.chance(1, 4);
  const bool restores_ = world.chance(1, 4);
  std::list<CrowdedProcess> processes_;
};

SimReport run_lock_crowd(std::uint64_t seed) {
  return LockCrowd(seed).run();
}

TEST(LockCrowdSimulation, HoldsUnderFaults) {
  expect_no_violation(100, run_lock_crowd,
                      {"merged", "merge failed", "merge refused", "filled by a merge", "forbidden",
                       "last commit", "restored", "sessions lost"});
}

TEST(LockCrowdSimulation, FindsEachPlantedBug) {
  expect_bugs_found(300, run_lock_crowd,
                    {{PLANTED_BUG(session, merge_same_queue), "not alone at the head"},
                     {PLANTED_BUG(session, merge_nested_names), "nested locks"},
                     {PLANTED_BUG(session, nest_merged_writes), "forbidden lock"},
                     {PLANTED_BUG(session, merge_last_commit), "shares its revision"},
                     {PLANTED_BUG(session, resend_unanswered_merge)},
                     {PLANTED_BUG(session, resend_merge_that_filled), "blames somebody else"},
                     {PLANTED_BUG(session, merge_after_refusal), "keeps sending"}});
}

}  // namespace
}  // namespace conclave::sim
