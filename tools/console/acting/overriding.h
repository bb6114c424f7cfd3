#pragma once

#include <optional>
#include <string>
#include <vector>

#include "conclave/registry/host_override.h"

// The rules that `conclave override` and the console share. The functions block.
namespace conclave::console {

struct HostTarget {
  std::string host{};  // as the operator has written it, in canonical form
  std::vector<InstanceName> instances{};
};
// An address that instances have stands for just these. A host's name, or another of its addresses,
// stands for all its instances. An unknown host has none, but may still have overrides.
Result<HostTarget> find_target(Store& store, const std::string& host);

// Calls decide_host() or, without `decided`, undecide_host(). not_found: there is nothing to do.
Result<std::vector<InstanceName>> override_host(Store& store, const HostTarget& target,
                                                const std::optional<InstanceOverride>& decided);
// Fails if the host has a leader, which a drain misses. Nobody should go on to stop that host.
Result<void> check_no_leader(Store& store, const HostTarget& target);
// Calls Registry::undecide(). With `weight`, it leaves an override that has only that weight.
Result<void> clear_override(Store& store, const InstanceName& name, std::optional<int64_t> weight);
// Returns a sentence for each drain of a rollout that clearing the target's overrides would meet.
std::vector<std::string> rollout_warnings(Store& store, const HostTarget& target);

}  // namespace conclave::console
