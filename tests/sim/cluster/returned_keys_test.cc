// --force-new-cluster on a member that has missed a client's releases, while its sessions live on.
#include <memory>
#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/registry/registry_core.h"
#include "conclave/replica/membership/cluster_start.h"
#include "conclave/semaphore/permit_machine.h"
#include "conclave/session/turn/turn.h"
#include "conclave/session/turn/turn_key.h"
#include "conclave/tasks/add_machine.h"
#include "conclave/tasks/worker.h"

#include "planted_bugs.h"
#include "tests/sim/cluster/copied_store.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;
using ClaimPtr = std::shared_ptr<session::Claim>;

// Stands for claims in many different queues, without the time that they would take.
struct ManyClaims final : session::SessionMember {
  void on_session_lost(const Error&) override {}
  void list_keys(session::KeySet& keys) const override {
    for (int i = first; i < first + 1000; ++i) keys.insert(std::to_string(i) + "/key");
  }
  int first = 0;
};

// The keys with "gone" in their names are released while the survivor is away. Those with "kept"
// are in use throughout.
class Emergency {
 public:
  explicit Emergency(std::uint64_t seed) : cluster_(seed, 3) {}
  ~Emergency() {
    registry_->close([](const Result<void>&) {});
    for (const auto& core : {session_, task_session_}) {
      core->close(session::closed_session_error(), [](const Result<void>&) {});
    }
    cluster_.run_for(5s);
  }

  // Returns the broken promises.
  std::vector<std::string> play(bool may_list = true, int names_before = 0, int names_after = 0) {
    store_.refuses_listings = !may_list;
    store_.member = survivor_ % 3 + 1;
    take_all();
    cluster_.run_for(world_.between(1s, 6s));
    cluster_.stop(survivor_);
    cluster_.run_for(3s);
    use_other_names(names_before);
    release_gone();
    use_other_names(names_after);
    cluster_.run_for(world_.between(1s, kTtl));
    // This holder has the key of an earlier one, and loses it in the force.
    if (world_.chance(1, 4)) lock({"gone-a", "+gone"});
    cluster_.run_for(100ms);  // until it has opened its watches, which the force ends
    force();
    expect(leased_keys("gone").size() == kGoneKeys, "not all keys have come back");
    // With a spare nonce, and so with the same end as a key that has come back.
    if (world_.chance(1, 3)) kept_.push_back(lock({"kept-later"}));
    if (world_.chance(1, 2)) {
      store_.longest_delay = 200ms;
      keep_busy(world_.now() + kTtl);
    }
    cluster_.run_for(forced_at_ + kTtl - world_.now());
    if (may_list) {
      for (const std::string& key : leased_keys("gone")) problems_.push_back(key + " has stayed");
    }
    check_rest();
    return problems_;
  }

 private:
  static constexpr Duration kTtl = 15s;
  // Three of locks, one each of an election, a permit and a task, and two of an instance.
  static constexpr std::size_t kGoneKeys = 8;

  void expect(bool holds, const std::string& problem) {
    if (!holds) problems_.push_back(problem);
  }
  void run_until(const std::function<bool()>& is_done) {
    const Instant end = world_.now() + 20s;
    while (!is_done() && world_.now() < end) cluster_.run_for(10ms);
    CONCLAVE_CHECK(is_done(), "a step of the client ends while the cluster serves");
  }
  std::shared_ptr<session::SessionCore> open_session() {
    auto core = std::make_shared<session::SessionCore>(store_, config_, world_.random().next());
    core->open([](const Result<void>&) {});
    run_until([&] { return core->valid(); });
    return core;
  }
  ClaimPtr hold(const ClaimPtr& claim) {
    claim->start([](const Result<void>&) {}, nullptr);
    run_until([&] { return claim->valid(); });
    return claim;
  }
  ClaimPtr lock(const std::vector<std::string>& names) {
    return hold(session::make_turn(session_, session::lock_config(names, "", /*shared=*/false)));
  }
  std::shared_ptr<tasks::Attempt> take_task(const std::string& queue) {
    const auto add = std::make_shared<tasks::AddMachine>(queue, std::vector<NewTask>{{.id = "one"}},
                                                         AddOptions(), world_.now(), 1);
    bool is_added = false;
    machine::start_txn_loop(store_, add, {}, [&](const Result<AddReport>&) { is_added = true; });
    run_until([&] { return is_added; });
    workers_.push_back(std::make_shared<tasks::Worker>(store_, tasks::WorkerConfig{.name = queue}));
    std::shared_ptr<tasks::Attempt> attempt;
    workers_.back()->take(task_session_, {}, {}, [&](auto taken) { attempt = taken.value(); });
    run_until([&] { return attempt != nullptr; });
    return attempt;
  }

  void take_all() {
    session_ = open_session();
    task_session_ = open_session();
    registry_->start();
    for (const std::string name : {"kept", "gone"}) {
      std::vector<ClaimPtr>& claims = name == "kept" ? kept_ : gone_;
      const auto permit = semaphore::permit_config(name, {.initial_limit = SemaphoreLimit()}, {});
      claims = {
          lock({name}),
          hold(session::make_turn(
              session_,
              {.name = name + "-leader", .kind = session::TurnKind::election, .value = name})),
          hold(semaphore::make_permit(session_, permit.value())), lock({name + "-a", "+" + name})};
      instance_ = registry_->make_registration({name, "one", "10.0.0.7:80"}, 1);
      registry_->announce(instance_);
      attempt_ = take_task(name);
    }
    std::vector<std::string> users_keys{"kept-by-user", "kept-queue/1+lock-1"};
    for (const ClaimPtr& claim : {kept_[0], gone_[0], gone_[1]}) {
      users_keys.push_back("kept-note/" + claim->key());
    }
    for (const std::string& key : users_keys) {
      store_.put({.key = key, .lease = session_->lease()}, Instant::max(), [](const auto&) {});
    }
    // The session has left this queue, so only the key's lease shows that the key is not its own.
    const ClaimPtr moved = lock({"kept-moved"});
    moved->release(world_.now() + 10s, [](const Result<void>&) {});
    run_until([&] { return moved->is_released(); });
    store_.stale_key =
        session::contender_key("kept-moved", session_->lease(), session::TurnKind::lock, 1);
    store_.put({.key = store_.stale_key, .lease = registry_->lease()}, Instant::max(),
               [](const auto&) {});
    cluster_.run_for(1s);
    kept_keys_ = leased_keys("kept", store_.member);
    expect(kept_keys_.size() == kGoneKeys + 6, "not all keys were created");
  }

  void use_other_names(int count) {
    for (int used = 0; used < count; used += 1000) {
      session_->dismiss(many_claims_);
      many_claims_->first += 1000;
    }
  }

  void release_gone() {
    for (const ClaimPtr& claim : gone_) {
      claim->release(world_.now() + 10s, [](const Result<void>&) {});
      run_until([&] { return claim->is_released(); });
    }
    instance_->withdraw();
    attempt_->end({}, {.deadline = world_.now() + 10s}, [](const auto&) {});
    run_until([&] { return leased_keys("gone", store_.member).empty(); });
  }

  // etcd's force and its restore raise no revision.
  void force() {
    for (raft::NodeId id = 1; id <= 3; ++id) cluster_.stop(id);
    cluster_.run_for(world_.between(0s, 1s));
    CopiedCluster::Machine& machine = cluster_.machines.at(survivor_);
    const auto members = *replica::StateMachine::stored_membership(*machine.disk.store);
    machine.lineage = members.next_lineage(world_.random().next());
    replica::Replica::Recovered& log = machine.disk.log;
    log.entries.push_back(replica::force_new_cluster_entry(
        {log.hard_state.term, log.previous.index + log.entries.size()}, *members.find(survivor_),
        raises_revision_ ? 60'000'000 : 0, machine.lineage, {}));
    log.hard_state = {.term = log.entries.back().term, .commit = log.entries.back().index};
    ASSERT_TRUE(machine.disk.store->commit(
        **replica::apply_force_new_cluster(*machine.disk.store, log.entries)));
    cluster_.start(survivor_);
    store_.member = survivor_;
    store_.end_watches();
    forced_at_ = world_.now();
  }

  // Each turn has the key of the one before.
  void keep_busy(Instant until) {
    if (world_.now() >= until) return;
    const ClaimPtr turn = session::make_turn(session_, session::lock_config({"busy"}, "", false));
    const auto on_released = [this, until](const Result<void>& released) {
      expect(released.has_value(), "a new holder has lost its key");
      world_.after(world_.between(0ms, 100ms), [this, until] { keep_busy(until); });
    };
    turn->start(
        [this, claim = turn.get(), on_released](const Result<void>& granted) {
          if (!granted) return on_released(granted);
          world_.after(world_.between(0ms, 20ms),
                       [this, held = claim->shared_from_this(), on_released] {
                         held->release(world_.now() + 10s, on_released);
                       });
        },
        nullptr);
  }

  void check_rest() {
    cluster_.run_for(kTtl);
    const int listings = store_.listings;
    cluster_.run_for(kTtl);
    // A session goes on looking for a key that an unanswered request could still create. Otherwise
    // each of the five looks only every 30 s, and not at all if it may not.
    expect(store_.listings - listings <= (store_.refuses_listings ? 0 : 5) ||
               store_.has_unanswered_txn,
           "a session at rest lists its keys too often");
    const std::set<std::string> keys = leased_keys("kept");
    for (const std::string& key : kept_keys_) {
      // A worker ends its session when the revision falls.
      if (key.starts_with("+tasks/") && !raises_revision_) continue;
      expect(keys.contains(key), key + " was deleted");
    }
    for (const ClaimPtr& claim : kept_) {
      expect(claim->valid() && keys.contains(claim->key()), claim->key() + " is not held");
    }
  }

  // Without the keys that say that a worker runs, or that time a queue's generation. An instance's
  // presence record is not the session's either: it has a lease of its own.
  std::set<std::string> leased_keys(const std::string& word, raft::NodeId member = 0) {
    etcdserverpb::RangeRequest all;
    all.set_key(std::string(1, '\0'));
    all.set_range_end(all.key());
    const auto found = cluster_.at(member != 0 ? member : survivor_).state().store().range(all);
    std::set<std::string> keys;
    for (const auto& kv : found->kvs()) {
      if (kv.key().ends_with("-worker") || kv.key().ends_with("/timer")) continue;
      if (kv.key().contains("/+seen:")) continue;
      if (word == "gone" && kv.key().starts_with("kept-note/")) continue;
      if (kv.lease() != 0 && kv.key().find(word) != std::string::npos) keys.insert(kv.key());
    }
    return keys;
  }

  CopiedCluster cluster_;
  World& world_ = cluster_.world;
  CopiedStore store_{cluster_};
  const raft::NodeId survivor_ = 1 + world_.random().below(3);
  const bool raises_revision_ = world_.chance(2, 3);
  const session::SessionConfig config_{kTtl, 1s, 5s, 2s};
  std::shared_ptr<session::SessionCore> session_;
  std::shared_ptr<session::SessionCore> task_session_;
  std::shared_ptr<registry::RegistryCore> registry_ = std::make_shared<registry::RegistryCore>(
      store_, config_, OtherForms{.go_naming_prefix = "services"}, world_.random().next());
  std::vector<std::shared_ptr<tasks::Worker>> workers_;
  std::vector<ClaimPtr> kept_;
  std::vector<ClaimPtr> gone_;
  std::shared_ptr<registry::RegistrationCore> instance_;  // of "gone"
  std::shared_ptr<tasks::Attempt> attempt_;               // likewise
  std::shared_ptr<ManyClaims> many_claims_ = std::make_shared<ManyClaims>();
  std::set<std::string> kept_keys_;
  Instant forced_at_;
  std::vector<std::string> problems_;
};

TEST(ReturnedKeys, SeedsDeleteWhatWasReleasedAndNothingElse) {
  for (const std::uint64_t seed : seeds_to_play()) {
    EXPECT_EQ(Emergency(seed).play(), std::vector<std::string>()) << "CONCLAVE_SEED=" << seed;
  }
}

TEST(ReturnedKeys, AUserWhoMayNotListKeysKeepsItsClaimsAndStopsAsking) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    EXPECT_EQ(Emergency(seed).play(/*may_list=*/false), std::vector<std::string>()) << seed;
  }
}

TEST(ReturnedKeys, ASessionRemembersALockFor50000OtherNames) {
  for (const int names_before : {0, 25'000, 49'000, 50'000}) {
    EXPECT_EQ(Emergency(1).play(/*may_list=*/true, names_before, /*names_after=*/50'000),
              std::vector<std::string>())
        << names_before;
  }
}

TEST(ReturnedKeys, ASessionDoesNotRememberEveryName) {
  EXPECT_FALSE(Emergency(1).play(/*may_list=*/true, 0, /*names_after=*/101'000).empty());
}

TEST(ReturnedKeys, FindsEachPlantedBug) {
  const std::pair<bool*, std::string> bugs[] = {
      {&planted::session::overlooks_force, "has stayed"},
      {&planted::session::deletes_newer_key, "a new holder has lost its key"},
      {&planted::session::deletes_note_on_lock, "kept-note/"},
      {&planted::session::deletes_moved_key, "kept-moved/"},
      {&planted::session::deletes_users_key, "kept-by-user was deleted"}};
  for (const auto& [is_on, symptom] : bugs) {
    *is_on = true;
    bool is_found = false;
    for (std::uint64_t seed = 1; seed <= 1000 && !is_found; ++seed) {
      for (const std::string& problem : Emergency(seed).play()) {
        is_found |= problem.find(symptom) != std::string::npos;
      }
    }
    *is_on = false;
    EXPECT_TRUE(is_found) << symptom;
  }
}

}  // namespace
}  // namespace conclave::sim
