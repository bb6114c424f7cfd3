#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "conclave/registry/entries.h"
#include "conclave/rollout/location/location.h"
#include "conclave/rollout/stored/drains.h"

namespace conclave::runner {

// An instance or a candidate that a drain takes out of service.
struct DrainTarget {
  std::string key{};  // which has the drain as a layer
  registry::EntryName instance{};
  std::string election{};  // empty for an instance
  // The upgrade goes on if the user may not drain it, because it has appeared only meanwhile, or is
  // a candidate that does not run.
  bool is_optional = false;
  bool is_denied = false;                        // the user may not drain it
  bool is_late = false;                          // see rollout::Drain
  std::vector<rollout::Drain> earlier_drains{};  // of this machine, by other runs
  // There is no drain to end. The instance matters only because it may replace one that has gone.
  bool is_undrained = false;
  // It has no drain of this run yet, while a drained instance of its service is not up any more.
  bool may_be_successor = false;
  bool is_spared = false;  // it stays in service; see DrainScope

  std::string text() const;  // "web/web-3", "the candidate of db"
};

// Which of a machine's instances and candidates a drain takes out of service.
struct DrainScope {
  std::vector<std::string> services{};  // --drain-service; empty: all
  // A service stays up if no other machine serves it or stands by. A drain would only prolong its
  // outage.
  bool spares_last = false;
  bool is_off = false;

  bool covers(const std::string& service) const;
};

// Another rollout's drain of an instance on this machine.
struct OtherDrain {
  std::string service{};
  std::string key{};  // which has the drain as a layer
  rollout::Drain drain{};
};

// Picks the targets of one run's drain out of the keys of the registry and of elections. Pure.
class DrainSurvey {
 public:
  enum class Wanted : std::uint8_t {
    in_service,  // what the machine has, and will have if it stops leading an election
    own_drains,  // what this run has drained
    all_drains,  // and what other runs have drained on the machine, and its other instances
  };

  DrainSurvey(rollout::Drain drain, rollout::KnownMachine machine, Wanted wanted,
              DrainScope scope = {}, std::vector<std::string> awaited = {});

  // The entry of an election's leader moves with the leadership, so it counts as no instance.
  bool is_own_instance(const registry::EntryName& name, const KeyValue& kv) const;
  bool is_own_leader(const registry::EntryName& name, const KeyValue& kv) const;

  // An upgrade may replace containers, so give it own_containers() before each batch of keys.
  void add_containers(const std::vector<std::string>& names);
  // Takes a key that a read or a watch has returned. Targets are only ever added, at the end.
  void take(const KeyValue& kv);
  // Whatever is found from now on has appeared during the upgrade. `has_begun`: an earlier process
  // has started the upgrade, for example before a reboot.
  void end_first_pass(bool has_begun);

  std::vector<DrainTarget>& targets() { return targets_; }
  const std::vector<DrainTarget>& targets() const { return targets_; }
  // Whether this run, or an earlier one with its rollout and id, has drained something already.
  bool has_own_drain() const { return !own_drains_.empty(); }
  // Whether the store has a trace of this service or election, or of something at this host.
  bool knows_name(const std::string& name) const { return names_.contains(name); }
  bool knows_host(const std::string& host) const { return hosts_.contains(host); }
  // Returns the new value of RolloutRun::awaited. Call it after the first pass.
  std::vector<std::string> instances_to_await() const;
  // The drains that `target` may have to take over, because it is new and may replace an instance
  // that another rollout has drained. There is one for each run of another rollout.
  std::vector<OtherDrain> drains_to_inherit(const DrainTarget& target) const;
  // The services whose election this machine has been seen to lead. A drain would also hide the
  // next leader, so their shared entries are no targets.
  const std::vector<std::string>& led_services() const { return led_services_; }
  // The services for which the machine seems to have a candidate, whatever is wanted.
  const std::set<std::string>& elected_services() const { return elected_services_; }

 private:
  void take_instance(const registry::EntryName& name, const KeyValue& kv);
  void take_of_election(const KeyValue& kv);
  void note_substitute(const registry::EntryName& name, const KeyValue& kv);
  bool spares(const DrainTarget& target) const;
  void add_namesakes();
  void mark_newcomers(bool has_begun);
  bool is_drain_of_machine(const rollout::Drain& drain, const DrainTarget& target) const;
  bool is_outdated(const OtherDrain& other) const;
  void take_drains(DrainTarget target, const KeyValue& kv);
  void add(DrainTarget target);

  rollout::Drain drain_;
  rollout::KnownMachine machine_;
  Wanted wanted_;
  DrainScope scope_;
  std::vector<std::string> awaited_;  // see RolloutRun::awaited
  bool is_late_ = false;
  std::set<std::string> names_{};
  std::set<std::string> hosts_{};
  // The override keys of the instances on other machines that serve or stand by.
  std::set<std::string> substitutes_{};
  std::map<std::string, DrainTarget> own_drains_{};  // by key
  std::vector<DrainTarget> targets_{};
  std::vector<OtherDrain> other_drains_{};
  // All drains of each key in `own_drains_`.
  std::map<std::string, std::vector<rollout::Drain>> shared_drains_{};
  std::set<std::string> idle_keys_{};  // of the targets that were not up in the first pass
  std::vector<std::string> led_services_{};
  std::set<std::string> elected_services_{};
  // Candidates with the machine's host name count only in elections where no VALUE names the
  // machine.
  std::vector<DrainTarget> namesakes_{};
  std::set<std::string> elections_by_address_{};
};

bool may_stand_by(const Instance& instance);

// A candidate of `conclave elect --register SERVICE` is the instance "leader" of SERVICE while it
// leads, and an instance of SERVICE-replica while it follows. For an instance that may be such a
// follower, returns the key of that leader; otherwise the result is empty.
std::string leader_key_for(const registry::EntryName& instance);

}  // namespace conclave::runner
