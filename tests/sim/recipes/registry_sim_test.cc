#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/base/bytes.h"
#include "conclave/registry/entries.h"

#include "planted_bugs.h"
#include "tests/sim/recipes/registry_process.h"
#include "tests/sim/recipes/seeds.h"
#include "tests/sim/recipes/store_faults.h"
#include "tests/support/registry_lines.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

// Processes announce instances, others follow them in directories, and everything
// fails that can, the store included. Afterwards the store must have what the processes want, and
// the directories what the store has.
class RegistrySimulation final : public Simulation {
 public:
  explicit RegistrySimulation(std::uint64_t seed)
      : Simulation(seed),
        checker_(*this),
        setting_{server, checker_, ending},
        is_harsh_(seed % 2 == 1),
        ends_full_(seed % 4 == 1) {
    if (is_harsh_) checker_.keep_min = 3;
    server.on_change = [this](const std::vector<Event>& events) { checker_.changed(events); };
    checker_.on_expired = [this](const KeyValue& kv) { check_expired(kv); };
    weather_ = draw_weather(world);
    restores_ = world.chance(1, 2);
    keeps_id_ = restores_ && world.chance(1, 2);
    const std::uint64_t count = 2 + below(3);
    for (std::uint64_t i = 1; i <= count; ++i) add_announcer("host-" + std::to_string(i));
    add_observer("", {});
    add_observer("a", {});
  }

  SimReport run() {
    repeat(100ms, 2500ms, [this] { fault(); });
    if (!restores_) repeat(2s, 8s, [this] { reuse_address(); });
    advance(40s);
    heal();
    advance(30s);
    check_end();
    if (ends_full_) restart_full();
    return report;
  }

 private:
  void add_announcer(std::string host) {
    announcers_.push_back(std::make_unique<AnnouncingProcess>(setting_, weather_, std::move(host)));
    announcers_.back()->start();
  }

  void add_observer(std::string service, std::optional<registry::DirectoryCopy> copy) {
    if (copy) count("resumed");
    observers_.push_back(std::make_unique<ObservingProcess>(setting_, weather_, std::move(service),
                                                            std::move(copy)));
    observers_.back()->start();
  }

  void check() override {
    for (const auto& observer : observers_) observer->look();
  }

  void fault() {
    switch (below(is_harsh_ ? 15 : 12)) {
      case 0:
      case 1:
        return any_of(announcers_)->strike();
      case 2:
      case 3:
        return any_of(observers_)->strike();
      case 4:
        return server.go_away(world.between(50ms, 8s));
      case 5:
        return compact();
      case 6:
        return decide();
      case 7:
        return erase_any();
      case 8:
        return replace_announcer();
      case 9:
        return replace_observer();
      case 10:
        return end_all_leases();
      case 11:
      case 12:
        if (restores_ && back_up_or_restore(keeps_id_)) checker_.restored();
        return;
      case 13:
        return wipe();
      case 14:
        return fill(world.between(100ms, 8s));
    }
  }

  void wipe() {
    if (!restores_) return;
    backup.reset();
    wipe_store(server, keeps_id_);
    checker_.restored();
    count("wiped");
  }

  void fill(Duration length) {
    fill_store(server, length);
    checker_.was_full = true;
    count("filled");
  }

  // The store restarts while it is full, so that all sessions are lost and none can be opened. Then
  // the health check of one instance fails.
  void restart_full() {
    std::vector<std::pair<AnnouncingProcess*, std::size_t>> serving;
    const auto stored = [this](const AnnouncingProcess& process, std::size_t offer) {
      const Instance& wanted = process.offers()[offer].wanted;
      return server.store().find(registry::instance_key(wanted.service, wanted.id));
    };
    for (const auto& process : announcers_) {
      for (std::size_t i = 0; i < process->offers().size() && !process->executor().crashed(); ++i) {
        const auto& [wanted, registration] = process->offers()[i];
        const auto standing = registration->standing();
        if (standing.state == RegistrationState::registered && !standing.decided &&
            wanted.status == InstanceStatus::up && wanted.weight > 0) {
          serving.emplace_back(process.get(), i);
        }
      }
    }
    if (serving.empty()) return;
    const Instant full_until = world.now() + 20s;
    fill(20s);
    restart_store(server, 7s);
    advance(world.between(0s, 12s));
    const auto [failing, offer] = serving.back();
    serving.pop_back();
    failing->set_status(offer, InstanceStatus::down);
    advance(full_until - 1s - world.now());
    if (const KeyValue* kv = stored(*failing, offer)) fail(kv->key + " still gets requests");
    for (const auto& [process, i] : serving) {
      if (stored(*process, i) == nullptr) fail("a full store has lost a living instance");
    }
    advance(15s);
    check_end();
  }

  // An operator sets or removes an override of an instance's status.
  void decide() {
    const std::string key = registry::override_key(world.chance(2, 3) ? "a" : "b", "host-1");
    if (!world.chance(1, 2)) return apply(Delete{.key = key});
    const InstanceOverride decided{.status = static_cast<InstanceStatus>(below(4))};
    apply(Put{.key = key, .value = registry::encode(decided)});
  }

  // A new instance comes to the address of an instance, dead or alive, of the same or another
  // service. An operator may drain a newcomer of the service a.
  void reuse_address() {
    const std::set<std::string> used = addresses_in_store();
    if (used.empty()) return;
    const auto lease = server.store().grant(1min, 0, world.now());
    if (!lease) return;
    const Instance instance{.service = world.chance(1, 3) ? "a" : "c",
                            .id = RegistryChecker::kNewcomer + hex(world.random().next()),
                            .address = any_of(used)};
    apply(Put{.key = registry::instance_key(instance.service, instance.id),
              .value = registry::encode(instance, {}),
              .lease = lease->id});
    world.after(world.between(1s, 6s), [this, instance, id = lease->id] {
      if (instance.service != "a" || server.store().expires_at(id) == Instant::max()) return;
      apply(Put{.key = registry::override_key(instance.service, instance.id),
                .value = registry::encode(InstanceOverride{.status = InstanceStatus::draining}),
                .lease = id});
    });
    world.after(world.between(2s, 8s),
                [this, id = lease->id] { static_cast<void>(server.store().revoke(id)); });
    count("reused");
  }

  std::set<std::string> addresses_in_store() {
    std::set<std::string> addresses;
    for (const auto& [key, kv] : server.store().keys()) {
      if (registry::parse_presence_key(key)) continue;
      const auto instance = registry::decode_instance(*registry::parse_key(key), kv);
      if (instance) addresses.insert(instance->address);
    }
    return addresses;
  }

  void erase_any() {
    const auto& keys = server.store().keys();
    if (!keys.empty()) checker_.erase(std::string(any_of(keys).first));
  }

  void replace_announcer() {
    AnnouncingProcess& process = *any_of(announcers_);
    if (process.executor().crashed()) return;
    // Now and then the former process lives on beside the new one.
    if (world.chance(3, 4)) process.executor().crash();
    add_announcer(process.host());
  }

  void replace_observer() {
    ObservingProcess& process = *any_of(observers_);
    if (process.executor().crashed()) return;
    std::optional<registry::DirectoryCopy> copy;
    // Without a new cluster id, a copy cannot tell that the store was restored.
    if (process.live() && !keeps_id_ && world.chance(3, 4)) copy = process.copy();
    const std::string service = process.shown().service;
    process.executor().crash();
    if (copy && backup && world.chance(1, 2) && back_up_or_restore(keeps_id_)) checker_.restored();
    // The store may be restored during this delay, so the copy may come from an earlier cluster.
    world.after(world.between(0ms, 8s), [this, service, copy] { add_observer(service, copy); });
  }

  // Revokes all leases at once, as if the store or a whole rack had failed.
  void end_all_leases() {
    const auto leases = server.store().leases();
    for (const auto& [id, expires_at] : leases) static_cast<void>(server.store().revoke(id));
  }

  void heal() {
    ending = true;
    for (const auto& process : announcers_) process->heal();
    for (const auto& process : observers_) process->heal();
  }

  // Once a process reports its instance as registered, the key must be on its current lease, not on
  // an earlier one. The check is off after a restore, which brings earlier leases back.
  void check_expired(const KeyValue& kv) {
    if (checker_.was_restored()) return;
    for (const auto& process : announcers_) {
      if (process->executor().crashed() || process->lease() == kv.lease) continue;
      for (const auto& offer : process->offers()) {
        if (offer.registration->announcer().nonce == registry::announcer_of(kv).nonce &&
            offer.registration->standing().state == RegistrationState::registered) {
          fail(kv.key + " was left on a former lease");
        }
      }
    }
  }

  void check_end() {
    if (failed()) return;
    // By service and id: the registration that was begun last.
    std::map<std::string, const AnnouncingProcess::Offer*> wanted;
    for (const auto& process : announcers_) {
      if (process->executor().crashed()) continue;
      for (const auto& offer : process->offers()) {
        auto& newest = wanted[registry::instance_key(offer.wanted.service, offer.wanted.id)];
        if (newest == nullptr ||
            newest->registration->announcer() < offer.registration->announcer()) {
          newest = &offer;
        }
      }
    }
    for (const auto& [key, offer] : wanted) check_registered(key, *offer);
    for (const auto& [key, kv] : server.store().keys()) {
      if (registry::parse_presence_key(key)) continue;
      const auto name = registry::parse_key(key);
      if (name->kind == registry::EntryName::Kind::instance && !wanted.contains(key) &&
          !came_back(kv)) {
        fail(key + " was left behind");
      }
    }
    for (const auto& process : observers_) check_observer(*process);
  }

  // A restore under the same cluster id may go unnoticed. It brings back instances that were
  // withdrawn after the backup, and they stay for as long as their process renews the lease.
  bool came_back(const KeyValue& kv) const {
    return keeps_id_ && checker_.was_restored() &&
           std::ranges::any_of(announcers_, [&](const auto& process) {
             return !process->executor().crashed() && process->lease() == kv.lease;
           });
  }

  void check_registered(const std::string& key, const AnnouncingProcess::Offer& offer) {
    const KeyValue* kv = server.store().find(key);
    if (kv == nullptr) return fail(key + " is not announced again");
    // An instance that a restore brought back still wins over older registrations of its id.
    if (came_back(*kv) && offer.registration->announcer() < registry::announcer_of(*kv)) return;
    const auto stored = registry::decode_instance(*registry::parse_key(key), *kv);
    if (!stored || *stored != offer.wanted) {
      return fail(key + " should have " + offer.wanted.address + " " +
                  std::string(name_of(offer.wanted.status)) + " " +
                  std::to_string(offer.wanted.weight) + " of the process " +
                  hex(offer.registration->announcer().nonce));
    }
    if (offer.registration->standing().state != RegistrationState::registered) {
      fail(key + " does not know that it is registered");
    }
    if (offer.registration->standing().incarnation != Incarnation{kv->create_revision, kv->lease}) {
      fail(key + " does not know its incarnation");
    }
    if (offer.registration->lost().stop_requested()) fail(key + " still counts itself as lost");
  }

  void check_observer(ObservingProcess& process) {
    if (process.executor().crashed()) return;
    const Shown& shown = process.shown();
    if (!process.live()) return fail("a directory has not found the store");
    if (instance_lines(*shown.view) != checker_.in_store(shown.service)) {
      fail("a directory does not show what the store has");
    }
    for (const auto& [name, service] : shown.view->services()) {
      for (const InstancePointer& known : service->instances()) {
        if (known->missing) fail("a directory still shows " + known->instance.id);
      }
    }
  }

  RegistryChecker checker_;
  RegistrySetting setting_;
  const bool is_harsh_;  // the store is also wiped and filled, and directories have their defaults
  const bool ends_full_;
  Weather weather_;
  bool restores_ = false;
  bool keeps_id_ = false;  // a restored store has the id of the former one
  std::vector<std::unique_ptr<AnnouncingProcess>> announcers_;
  std::vector<std::unique_ptr<ObservingProcess>> observers_;
};

SimReport run_registry(std::uint64_t seed) {
  return RegistrySimulation(seed).run();
}

TEST(RegistrySimulation, HoldsUnderFaults) {
  expect_no_violation(200, run_registry,
                      {"announced", "taken over", "withdrawn", "views", "kept", "resumed",
                       "restored", "wiped", "filled", "reused", "withdrawn again"});
}

TEST(RegistrySimulation, FindsEachPlantedBug) {
  expect_bugs_found(1500, run_registry,
                    {{PLANTED_BUG(registry, take_back)},
                     {PLANTED_BUG(registry, withdraw_anybody)},
                     {PLANTED_BUG(registry, stay_on_old_lease)},
                     {PLANTED_BUG(registry, withdraw_in_silence)},
                     {PLANTED_BUG(registry, keep_after_gap)},
                     {PLANTED_BUG(registry, believe_emptiness)},
                     {PLANTED_BUG(registry, keep_for_ever)},
                     {PLANTED_BUG(registry, trust_old_copy)},
                     {PLANTED_BUG(registry, forget_override)},
                     {PLANTED_BUG(registry, believe_restore)},
                     {PLANTED_BUG(registry, believe_backup)},
                     {PLANTED_BUG(registry, keep_reused_address)},
                     {PLANTED_BUG(registry, drain_spares_missing)},
                     {PLANTED_BUG(registry, revive_departed)},
                     {PLANTED_BUG(registry, stay_up_when_full)},
                     {PLANTED_BUG(registry, expire_when_full)}});
}

// The store answers an announcement, and goes back to a backup before the watch of the announcing
// process has seen it.
TEST(RegistrySimulation, AnAnnouncementThatARestoreUndoesIsRepeated) {
  Instant now{1h};
  ModelStore store;
  ASSERT_TRUE(store.grant(1h, 7, now));
  const ModelStore backup = store;
  registry::RegistrationMachine machine({.service = "a", .id = "b", .address = "b:80"}, 1, {});
  const auto answer_without_watch = [&] {
    for (auto all = machine.take_actions(); !all.empty(); all = machine.take_actions()) {
      for (const auto& action : all) {
        if (const auto* read = std::get_if<machine::SendGet>(&action)) {
          machine.on_get(now, read->request, store.get(read->get));
        } else if (const auto* write = std::get_if<machine::SendTxn>(&action)) {
          machine.on_txn(now, write->request, store.txn(write->txn));
        }
      }
    }
  };
  const std::string key = registry::instance_key("a", "b");
  machine.start(now);
  machine.on_lease(now, 7);
  answer_without_watch();
  ASSERT_NE(store.find(key), nullptr);
  store = backup;
  ASSERT_LE(machine.timer(), now + 30s);
  now = machine.timer();
  machine.on_timer(now);
  answer_without_watch();
  EXPECT_NE(store.find(key), nullptr);
}

}  // namespace
}  // namespace conclave::sim
