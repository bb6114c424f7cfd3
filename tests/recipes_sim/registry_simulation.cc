#include "tests/recipes_sim/registry_simulation.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/bytes.h"
#include "conclave/registry/entries.h"

#include "tests/recipes_sim/registry_process.h"
#include "tests/recipes_sim/store_faults.h"
#include "tests/support/registry_lines.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

constexpr Duration kActive = 40s;
constexpr Duration kHealing = 30s;

class Simulation {
 public:
  explicit Simulation(std::uint64_t seed)
      : world_(seed),
        server_(world_),
        checker_(server_, [this](const std::string& what) { note(what); }),
        setting_{server_, checker_},
        is_harsh_(seed % 2 == 1),
        ends_full_(seed % 4 == 1) {
    if (is_harsh_) checker_.keep_min = 3;
    server_.on_change = [this](const std::vector<Event>& events) { checker_.changed(events); };
    checker_.on_expired = [this](const KeyValue& kv) { check_expired(kv); };
    weather_ = draw_weather(world_);
    restores_ = world_.chance(1, 2);
    keeps_id_ = restores_ && world_.chance(1, 2);
    const std::uint64_t count = 2 + world_.random().below(3);
    for (std::uint64_t i = 1; i <= count; ++i) add_announcer("host-" + std::to_string(i));
    add_observer("", {});
    add_observer("a", {});
  }

  RegistryOutcome run() {
    schedule_fault();
    advance(kActive);
    heal();
    advance(kHealing);
    check_end();
    if (ends_full_) restart_full();
    return {violations_, checker_.tally};
  }

 private:
  void add_announcer(std::string host) {
    announcers_.push_back(std::make_unique<AnnouncingProcess>(setting_, weather_, std::move(host)));
    announcers_.back()->start();
  }

  void add_observer(std::string service, std::optional<registry::DirectoryCopy> copy) {
    if (copy) ++checker_.tally.resumed;
    observers_.push_back(std::make_unique<ObservingProcess>(setting_, weather_, std::move(service),
                                                            std::move(copy)));
    observers_.back()->start();
  }

  void note(const std::string& violation) {
    const Duration at = world_.now().time_since_epoch() - 1h;
    const auto at_us = std::chrono::duration_cast<std::chrono::microseconds>(at);
    violations_.push_back("at " + std::to_string(at_us.count()) + " us: " + violation);
  }

  void advance(Duration length) {
    const Instant end = world_.now() + length;
    // Stops at the first violation; later ones are mostly its consequences.
    while (violations_.empty() && world_.step(end)) {
      for (const auto& observer : observers_) observer->look();
    }
  }

  void schedule_fault() {
    world_.after(world_.between(100ms, 2500ms), [this] {
      if (setting_.ending) return;
      fault();
      schedule_fault();
    });
  }

  template <class Process>
  Process& any_of(const std::vector<std::unique_ptr<Process>>& processes) {
    return *processes[world_.random().below(processes.size())];
  }

  void fault() {
    switch (world_.random().below(is_harsh_ ? 15 : 12)) {
      case 0:
      case 1:
        return any_of(announcers_).strike();
      case 2:
      case 3:
        return any_of(observers_).strike();
      case 4:
        return server_.go_away(world_.between(50ms, 8s));
      case 5:
        return server_.store().compact(server_.store().revision());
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
        return back_up_or_restore();
      case 13:
        return wipe();
      case 14:
        return fill(world_.between(100ms, 8s));
    }
  }

  void wipe() {
    if (!restores_) return;
    backup_.reset();
    wipe_store(server_, keeps_id_);
    checker_.restored();
    ++checker_.tally.wiped;
  }

  void fill(Duration length) {
    fill_store(server_, length);
    checker_.was_full = true;
    ++checker_.tally.filled;
  }

  // The store restarts while it is full, so that all sessions are lost and none can be opened. Then
  // the health check of one instance fails.
  void restart_full() {
    std::vector<std::pair<AnnouncingProcess*, std::size_t>> serving;
    const auto stored = [this](const AnnouncingProcess& process, std::size_t offer) {
      const Instance& wanted = process.offers()[offer].wanted;
      return server_.store().find(registry::instance_key(wanted.service, wanted.id));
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
    const Instant full_until = world_.now() + 20s;
    fill(20s);
    restart_store(server_, 7s);
    advance(world_.between(0s, 12s));
    const auto [failing, offer] = serving.back();
    serving.pop_back();
    failing->set_status(offer, InstanceStatus::down);
    advance(full_until - 1s - world_.now());
    if (const KeyValue* kv = stored(*failing, offer))
      checker_.fail(kv->key + " still gets requests");
    for (const auto& [process, i] : serving) {
      if (stored(*process, i) == nullptr) checker_.fail("a full store has lost a living instance");
    }
    advance(15s);
    check_end();
  }

  // An operator sets or removes an override of an instance's status.
  void decide() {
    const std::string key = registry::override_key(world_.chance(2, 3) ? "a" : "b", "host-1");
    Txn txn;
    if (world_.chance(1, 2)) {
      InstanceOverride decided{.status = static_cast<InstanceStatus>(world_.random().below(4))};
      txn.success.emplace_back(Put{.key = key, .value = registry::encode(decided)});
    } else {
      txn.success.emplace_back(Delete{.key = key});
    }
    static_cast<void>(server_.store().txn(txn));
  }

  void erase_any() {
    const auto& keys = server_.store().keys();
    if (keys.empty()) return;
    auto victim = keys.begin();
    std::advance(victim, world_.random().below(keys.size()));
    checker_.erase(std::string(victim->first));
  }

  void replace_announcer() {
    AnnouncingProcess& process = any_of(announcers_);
    if (process.executor().crashed()) return;
    // Now and then the former process lives on beside the new one.
    if (world_.chance(3, 4)) process.executor().crash();
    add_announcer(process.host());
  }

  void replace_observer() {
    ObservingProcess& process = any_of(observers_);
    if (process.executor().crashed()) return;
    std::optional<registry::DirectoryCopy> copy;
    // Without a new cluster id, a copy cannot tell that the store was restored.
    if (process.live() && !keeps_id_ && world_.chance(3, 4)) copy = process.copy();
    const std::string service = process.shown().service;
    process.executor().crash();
    // The store may be restored during this delay, so the copy may come from an earlier cluster.
    world_.after(world_.between(0ms, 8s), [this, service, copy] { add_observer(service, copy); });
  }

  // Revokes all leases at once, as if the store or a whole rack had failed.
  void end_all_leases() {
    const auto leases = server_.store().leases();
    for (const auto& [id, expires_at] : leases) static_cast<void>(server_.store().revoke(id));
  }

  void back_up_or_restore() {
    if (!restores_) return;
    if (!backup_) {
      backup_ = server_.store();
      return;
    }
    restore_store(server_, *std::exchange(backup_, std::nullopt), keeps_id_);
    checker_.restored();
  }

  void heal() {
    setting_.ending = true;
    for (const auto& process : announcers_) process->heal();
    for (const auto& process : observers_) process->heal();
  }

  // Once a process reports its instance as registered, the key must be on its current lease, not on
  // an earlier one. The check is off after a restore, which brings earlier leases back.
  void check_expired(const KeyValue& kv) {
    if (checker_.tally.restored > 0) return;
    for (const auto& process : announcers_) {
      if (process->executor().crashed() || process->lease() == kv.lease) continue;
      for (const auto& offer : process->offers()) {
        if (offer.registration->announcer().nonce == registry::announcer_of(kv).nonce &&
            offer.registration->standing().state == RegistrationState::registered) {
          checker_.fail(kv.key + " was left on a former lease");
        }
      }
    }
  }

  void check_end() {
    if (!violations_.empty()) return;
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
    for (const auto& [key, kv] : server_.store().keys()) {
      const auto name = registry::parse_key(key);
      if (name->kind == registry::EntryName::Kind::instance && !wanted.contains(key) &&
          !came_back(kv)) {
        checker_.fail(key + " was left behind");
      }
    }
    for (const auto& process : observers_) check_observer(*process);
  }

  // A restore under the same cluster id may go unnoticed. It brings back instances that were
  // withdrawn after the backup, and they stay for as long as their process renews the lease.
  bool came_back(const KeyValue& kv) const {
    return keeps_id_ && checker_.tally.restored > 0 &&
           std::ranges::any_of(announcers_, [&](const auto& process) {
             return !process->executor().crashed() && process->lease() == kv.lease;
           });
  }

  void check_registered(const std::string& key, const AnnouncingProcess::Offer& offer) {
    const KeyValue* kv = server_.store().find(key);
    if (kv == nullptr) return checker_.fail(key + " is not announced again");
    // An instance that a restore brought back still wins over older registrations of its id.
    if (came_back(*kv) && offer.registration->announcer() < registry::announcer_of(*kv)) return;
    const auto stored = registry::decode_instance(*registry::parse_key(key), *kv);
    if (!stored || *stored != offer.wanted) {
      return checker_.fail(key + " should have " + offer.wanted.address + " " +
                           std::string(name_of(offer.wanted.status)) + " " +
                           std::to_string(offer.wanted.weight) + " of the process " +
                           hex(offer.registration->announcer().nonce));
    }
    if (offer.registration->standing().state != RegistrationState::registered) {
      checker_.fail(key + " does not know that it is registered");
    }
  }

  void check_observer(ObservingProcess& process) {
    if (process.executor().crashed()) return;
    const Shown& shown = process.shown();
    if (!process.live()) return checker_.fail("a directory has not found the store");
    if (instance_lines(*shown.view) != checker_.in_store(shown.service)) {
      checker_.fail("a directory does not show what the store has");
    }
    for (const auto& [name, service] : shown.view->services()) {
      for (const InstancePointer& known : service->instances()) {
        if (known->missing) checker_.fail("a directory still shows " + known->instance.id);
      }
    }
  }

  std::vector<std::string> violations_;
  World world_;
  ModelServer server_;
  RegistryChecker checker_;
  RegistrySetting setting_;
  const bool is_harsh_;  // the store is also wiped and filled, and directories have their defaults
  const bool ends_full_;
  Weather weather_;
  bool restores_ = false;
  bool keeps_id_ = false;  // a restored store has the id of the former one
  std::optional<ModelStore> backup_;
  std::vector<std::unique_ptr<AnnouncingProcess>> announcers_;
  std::vector<std::unique_ptr<ObservingProcess>> observers_;
};

}  // namespace

RegistryOutcome run_registry_simulation(std::uint64_t seed) {
  return Simulation(seed).run();
}

}  // namespace conclave::sim
