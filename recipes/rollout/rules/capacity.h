#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "conclave/rollout/location/location.h"
#include "conclave/rollout/stored/entries.h"

namespace conclave::rollout {

// Maps instances to their hosts. A host is identified by its RolloutRequest::drain_host.
class Aliases {
 public:
  void add(LocatedHost machine);
  // Whether `host` is an address or a name of a machine that has several addresses or names.
  bool has(const std::string& host) const { return with_aliases_.contains(host); }
  // Returns the instance's host, or the host part of its address if no added host matches.
  std::string host_of(const Location& instance) const;
  // Returns the index of the instance's machine, counting only machines added with a host.
  std::optional<std::size_t> find(const Location& instance) const;

 private:
  std::vector<LocatedHost> machines_;
  // The index in `machines_` for each address, name and fingerprint, so that a large fleet needs no
  // comparison of every instance with every machine.
  std::multimap<std::string, std::size_t> indices_;
  std::set<std::string> with_aliases_;
};

// Decides whether each service keeps its required minimum of instances up if a machine upgrades.
// Does no I/O. An instance is up if its status is `up` and its weight is above 0. An operator or a
// rollout can override what the instance reports, and the override then counts.
class Capacity {
 public:
  static void request(const std::vector<RolloutPlan::KeepUp>& terms, Txn& txn);

  // `response` is the result of request(). Hosts with a permit (`holders`) count as down. Hosts
  // with another rollout's permit (`others`) count as down too, unless the requesting host also
  // holds another rollout's permit. Otherwise two hosts that are down could wait for each other.
  Capacity(const std::vector<RolloutPlan::KeepUp>& terms, const std::vector<Holder>& holders,
           const TxnResult& response, Aliases aliases = {}, const std::vector<Holder>& others = {});

  // Counts the instances of each service that are up, including those on machines with a permit.
  std::vector<std::int64_t> instances_up() const;
  // Returns a refusal if too few instances would stay up without the machine `drain_host`.
  // `short_group` then gets the service's group_id().
  std::optional<RolloutRefusal> obstacle(const std::string& drain_host,
                                         std::string* short_group = nullptr) const;
  // Returns why no machine of some service can upgrade: whichever one went down, too few instances
  // would stay up. Returns nullopt if there is no such service.
  std::optional<RolloutRefusal> obstacle_for_all() const;
  // Whether one of the services has an instance on this machine, whatever the instance's status. A
  // stopped instance also counts, if its mark as out of service is still in the store.
  bool knows(const std::string& drain_host) const;
  // Returns the key prefixes of the instances that are up on this machine, for each service that
  // has any. If there is none, upgrading the machine cannot cause a shortage.
  std::map<std::string, std::vector<std::string>> instances_on(const std::string& drain_host) const;
  // The keys of the other rollouts' permits whose hosts have an instance up.
  const std::set<std::string>& counted_permits() const { return counted_permits_; }
  // Adds compares that fail the transaction if an instance that must stay up has changed since the
  // read. Only about 50 instances fit into a transaction, and the rest are not compared.
  void guard(const std::string& drain_host, std::vector<Compare>& compares) const;

 private:
  struct UpInstance {
    std::string id;
    std::int64_t revision = 0;
    std::int64_t override_revision = 0;
  };
  struct Machine {
    std::vector<UpInstance> instances{};
    bool has_permit = false;
    bool has_other_permit = false;

    std::int64_t staying() const { return has_permit ? 0 : std::ssize(instances); }
  };
  struct Service {
    RolloutPlan::KeepUp term;
    std::map<std::string, Machine> machines{};  // Only machines with an instance that is up.
    std::int64_t up = 0;
    std::int64_t staying = 0;  // The number of instances that are up on machines without a permit.
    std::int64_t leaving = 0;  // The part of `staying` on machines with another rollout's permit.
    std::string stuck{};       // Advice, if another rollout's permit is overdue or has failed.
  };

  void take(const std::vector<KeyValue>& kvs, const Aliases& aliases,
            const std::vector<Holder>& others);
  std::optional<RolloutRefusal> obstacle(const Service& service, const Machine& machine) const;

  std::vector<Service> services_;
  std::set<std::string> known_hosts_;
  std::set<std::string> counted_permits_;
  // The id of a host that holds a permit but gave no drain_host, so its machine is unknown.
  std::string unknown_holder_;
};

// Limits how often a waiting host reads the services that must keep a minimum of instances up. The
// first host in the queue reads the services every time. Every other host reads them once, and then
// watches its own instances, because those instances decide whether the minimum blocks it.
class CapacityReader {
 public:
  void request(Txn& txn) { Capacity::request(requested_ = wanted_, txn); }
  // Parses the response to request(). Returns nullopt if the request read no services, or if the
  // plan has since changed which services must keep how many instances up.
  std::optional<Capacity> take(const Snapshot& snapshot, const TxnResult& response,
                               const RolloutRequest& request,
                               const std::vector<Holder>& others = {});
  // Whether the host must read the instances of `services` before it can decide. If so, the next
  // request() reads them. `is_next` is true if the host is first in the queue, or may move there.
  // `is_stale` is true if a watch has fired since the last request(), in which case a planned read
  // is not cancelled.
  bool needs(const std::vector<RolloutPlan::KeepUp>& services, bool is_next, bool is_stale);
  void on_instance_changed() { wanted_ = known_; }

  // The key prefixes of the instances that were up on this host at revision().
  const std::set<std::string>& own_instances() const { return own_instances_; }
  // Encodes this host's instance count per service. keep_up treats equal counts alike.
  const std::string& cost() const { return cost_; }
  std::int64_t revision() const { return revision_; }

 private:
  std::vector<RolloutPlan::KeepUp> wanted_{};
  std::vector<RolloutPlan::KeepUp> requested_{};
  std::vector<RolloutPlan::KeepUp> known_{};
  std::set<std::string> own_instances_{};
  std::string cost_{};
  std::int64_t revision_ = 0;
};

}  // namespace conclave::rollout
