#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "conclave/registry/entries.h"
#include "conclave/rollout/draining/drains.h"

namespace conclave::runner {

// Something of a machine that a drain takes out of service.
struct DrainTarget {
  std::string key{};  // of the override, which has the drain as a layer
  registry::EntryName instance{};
  // No request can have reached it before the upgrade, so the upgrade goes on if the user may not
  // drain it.
  bool is_optional = false;
  bool is_late = false;                          // see rollout::Drain
  std::vector<rollout::Drain> earlier_drains{};  // of this machine, by other runs

  std::string text() const;  // "web/web-3"
};

// Picks the targets of one run's drain out of the keys of the registry. Pure.
class DrainSurvey {
 public:
  enum class Wanted : std::uint8_t {
    in_service,  // what the machine has, and will have if it stops leading an election
    own_drains,  // what this run has drained
    all_drains,  // and what other runs have drained on the same machine
  };

  DrainSurvey(rollout::Drain drain, Wanted wanted) : drain_(std::move(drain)), wanted_(wanted) {}

  // Takes a key that a read or a watch has returned. Targets are only ever added, at the end.
  void take(const KeyValue& kv);
  // Whatever is found from now on has appeared during the upgrade.
  void end_first_pass() { is_late_ = true; }

  std::vector<DrainTarget>& targets() { return targets_; }
  const std::vector<DrainTarget>& targets() const { return targets_; }
  // Whether this run, or an earlier one with its rollout and id, has drained something already.
  bool has_own_drain() const { return has_own_drain_; }
  // The services whose election this machine has been seen to lead. A drain would also hide the
  // next leader, so their shared entries are no targets.
  const std::vector<std::string>& led_services() const { return led_services_; }

 private:
  void take_instance(const registry::EntryName& name, const KeyValue& kv);
  void take_drains(DrainTarget target, const KeyValue& kv);
  void add(DrainTarget target);

  rollout::Drain drain_;
  Wanted wanted_;
  bool is_late_ = false;
  bool has_own_drain_ = false;
  std::vector<DrainTarget> targets_{};
  std::vector<std::string> led_services_{};
};

// A candidate of `conclave elect --register SERVICE` is the instance "leader" of SERVICE while it
// leads, and an instance of SERVICE-replica while it follows. For an instance that may be such a
// follower, returns the key of that leader; otherwise the result is empty.
std::string leader_key_for(const registry::EntryName& instance);

}  // namespace conclave::runner
