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
  std::string key{};  // the key in which the drain is stored
  registry::EntryName instance{};
  // The name of the candidate's election, or empty if the target is a service instance.
  std::string election{};
  // True if the upgrade continues even if the user may not drain this target. It is set for a
  // target that appeared during the upgrade, and to a candidate that is not running.
  bool is_optional = false;
  bool is_denied = false;  // true if the user may not drain this target
  bool is_late = false;    // true if the upgrade need not wait for this target
  std::vector<rollout::Drain> earlier_drains{};  // other runs' drains of this host
  // True if this instance has no drain to end. It is listed only because it may replace an instance
  // that has vanished.
  bool is_undrained = false;
  // True if this undrained target may be replacing a drained instance of its service that is down.
  bool may_be_successor = false;
  bool is_spared = false;  // true if the target stays in service; see DrainScope

  std::string text() const;  // returns "web/web-3" or "the candidate of db"
};

// Which of a host's instances and candidates a drain takes out of service.
struct DrainScope {
  std::vector<std::string> services{};  // the services to drain (--drain-service); empty means all
  // If true, a service stays undrained when no other host serves it or stands by for it. A drain
  // would then only prolong the service's outage.
  bool spares_last = false;
  bool is_off = false;

  bool covers(const std::string& service) const;
};

// Another rollout's drain of an instance on this host.
struct OtherDrain {
  std::string service{};
  std::string key{};  // the key in which the drain is stored
  rollout::Drain drain{};
};

// Selects the targets of one run's drain from the keys of the registry and of the elections.
class DrainSurvey {
 public:
  enum class Wanted : std::uint8_t {
    in_service,  // the host's instances and candidates, and each leader's future replica entry
    own_drains,  // the targets that this run has drained
    all_drains,  // the targets that any run has drained on the host, and its other instances
  };

  DrainSurvey(rollout::Drain drain, rollout::LocatedHost machine, Wanted wanted,
              DrainScope scope = {}, std::vector<std::string> awaited = {});

  // These return whether the registry entry belongs to an ordinary instance, or to a leader, on
  // this host. They are separate because a leader's entry moves with the leadership.
  bool is_own_instance(const registry::EntryName& name, const KeyValue& kv) const;
  bool is_own_leader(const registry::EntryName& name, const KeyValue& kv) const;

  // Call this with own_containers() before each batch of keys, because an upgrade may replace the
  // host's containers.
  void add_containers(const std::vector<std::string>& names);
  // Processes a key from a read or a watch. It may append targets, but never removes any.
  void take(const KeyValue& kv);
  // Targets that are found after this call count as having appeared during the upgrade. Set
  // `has_begun` if an earlier process started the upgrade, for example before a reboot.
  void end_first_pass(bool has_begun);

  std::vector<DrainTarget>& targets() { return targets_; }
  const std::vector<DrainTarget>& targets() const { return targets_; }
  // Returns whether this run, or an earlier run with the same rollout and id, has drained anything.
  bool has_own_drain() const { return !own_drains_.empty(); }
  // These return whether any key seen so far mentions the service or election `name`, or `host`.
  bool knows_name(const std::string& name) const { return names_.contains(name); }
  bool knows_host(const std::string& host) const { return hosts_.contains(host); }
  // Returns the keys of undrained instances that must come back up. Call end_first_pass() first.
  std::vector<std::string> instances_to_await() const;
  // Returns other rollouts' drains that a new `target` may have to inherit, because the target may
  // replace a drained instance. The result has one drain per run of another rollout.
  std::vector<OtherDrain> drains_to_inherit(const DrainTarget& target) const;
  // Returns the services whose election this host was seen to lead. Their leader entries are not
  // drained, because that would also hide the next leader.
  const std::vector<std::string>& led_services() const { return led_services_; }
  // Returns the services in whose election this host seems to have a candidate, drained or not.
  const std::set<std::string>& elected_services() const { return elected_services_; }

 private:
  void take_instance(const registry::EntryName& name, const KeyValue& kv);
  void take_of_election(const KeyValue& kv);
  void note_substitute(const registry::EntryName& name, const KeyValue& kv);
  bool spares(const DrainTarget& target) const;
  void add_namesakes();
  void mark_newcomers(bool has_begun);
  bool is_drain_of_host(const rollout::Drain& drain, const DrainTarget& target) const;
  bool is_outdated(const OtherDrain& other) const;
  void take_drains(DrainTarget target, const KeyValue& kv);
  void add(DrainTarget target);

  rollout::Drain drain_;
  rollout::LocatedHost machine_;
  Wanted wanted_;
  DrainScope scope_;
  std::vector<std::string> awaited_;  // the keys of the undrained instances that must come back up
  bool is_late_ = false;
  std::set<std::string> names_{};
  std::set<std::string> hosts_{};
  // The override keys of the instances on other hosts that serve or stand by.
  std::set<std::string> substitutes_{};
  std::map<std::string, DrainTarget> own_drains_{};  // this run's drained targets, by their key
  std::vector<DrainTarget> targets_{};
  std::vector<OtherDrain> other_drains_{};
  // Maps each key of own_drains_ to all drains that are stored in that key.
  std::map<std::string, std::vector<rollout::Drain>> shared_drains_{};
  std::set<std::string> idle_keys_{};  // the keys of the targets that were down in the first pass
  std::vector<std::string> led_services_{};
  std::set<std::string> elected_services_{};
  // The candidates that match this host only by host name. They are drained only if no candidate of
  // the same election has this host's address as its VALUE.
  std::vector<DrainTarget> namesakes_{};
  std::set<std::string> elections_by_address_{};
};

bool may_stand_by(const Instance& instance);

// A candidate of `conclave elect --register SERVICE` is the instance "leader" of SERVICE while it
// leads, and an instance of SERVICE-replica while it follows. If `instance` may be a follower, this
// function returns the key of the instance "leader". Otherwise it returns "".
std::string leader_key_for(const registry::EntryName& instance);

}  // namespace conclave::runner
