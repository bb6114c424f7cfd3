#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "conclave/rollout/entries.h"

namespace conclave::rollout {

// Tells which addresses are one machine's; see RolloutRequest::drain_aliases.
class Aliases {
 public:
  void add(const std::string& drain_host, const std::vector<std::string>& aliases);
  bool has(const std::string& host) const { return machines_.contains(host); }
  std::string machine_of(const std::string& host) const {
    return has(host) ? machines_.at(host) : host;
  }

 private:
  std::map<std::string, std::string> machines_;
};

// The rule of RolloutPlan::keep_up, for the instances that one read has returned. Pure. An instance
// is up if it gets requests: with its override, it has the status `up` and a weight above 0.
class Capacity {
 public:
  // Adds the reads of the services to `txn`.
  static void request(const std::vector<RolloutPlan::KeepUp>& terms, Txn& txn);

  // `answer` has the services of `terms`. The machines of the `holders` count as down.
  Capacity(const std::vector<RolloutPlan::KeepUp>& terms, const std::vector<Holder>& holders,
           const TxnResult& answer, Aliases aliases = {});

  // How many instances of each service are up, also on machines that hold a permit.
  std::vector<std::int64_t> instances_up() const;
  // Why this machine may not go down now.
  std::optional<RolloutRefusal> obstacle(const std::string& drain_host) const;
  // Why no machine that has an instance of some service up may go down now.
  std::optional<RolloutRefusal> obstacle_for_all() const;
  // Whether the services have an instance on this machine, in any status, or the drain of one.
  bool knows(const std::string& drain_host) const;
  // The prefix of the keys of one instance that is up on this machine. Empty: it has none, and so
  // is exempt.
  std::string instance_on(const std::string& drain_host) const;
  // Adds compares which hold as long as the instances that allow this machine's admission are
  // unchanged. A transaction has room for about 50 instances. Any further instances count as they
  // were read.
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

    std::int64_t staying() const { return has_permit ? 0 : std::ssize(instances); }
  };
  struct Service {
    RolloutPlan::KeepUp term;
    std::map<std::string, Machine> machines{};  // those with an instance up
    std::int64_t up = 0;
    std::int64_t staying = 0;  // the instances on machines without a permit
  };

  void take(const std::vector<KeyValue>& kvs, const Aliases& aliases);
  std::optional<RolloutRefusal> obstacle(const Service& service, const Machine& machine) const;

  std::vector<Service> services_;
  std::set<std::string> known_machines_;
  std::string unknown_holder_;  // has a permit without a drain host, so it may be any machine
};

// Decides when a waiting host reads the services. Only the next host reads them every time. The
// others read them once, and then watch one instance of their own: a host with none up is exempt.
class CapacityReader {
 public:
  // Adds the reads of the services to `txn`, if they are needed.
  void request(Txn& txn) { Capacity::request(requested_ = wanted_, txn); }
  // nullopt: `answer` does not have the services of the snapshot's plan.
  std::optional<Capacity> take(const Snapshot& snapshot, const TxnResult& answer,
                               const RolloutRequest& request);
  // Whether the host needs the plan's `services` to decide. The next request then reads them.
  // `is_stale`: a watch has fired since the last request.
  bool needs(const std::vector<RolloutPlan::KeepUp>& services, bool is_next, bool is_stale);
  void on_instance_changed() { wanted_ = known_; }

  // Capacity::instance_on() of the last read of the services, and the revision of that read.
  const std::string& own_instance() const { return own_instance_; }
  std::int64_t revision() const { return revision_; }

 private:
  std::vector<RolloutPlan::KeepUp> wanted_{};
  std::vector<RolloutPlan::KeepUp> requested_{};
  std::vector<RolloutPlan::KeepUp> known_{};  // those that `own_instance_` is from
  std::string own_instance_{};
  std::int64_t revision_ = 0;
};

}  // namespace conclave::rollout
