#pragma once

#include <optional>
#include <string>
#include <vector>

#include "conclave/registry/host_override.h"

// These blocking functions are shared by `conclave override` and the console.
namespace conclave::console {

struct HostTarget {
  std::string host{};  // as the operator has written it, in canonical form
  std::vector<InstanceName> instances{};
};
// Finds the instances that `host` selects. An instance address selects only the instances at that
// address. A host's name or other address selects all its instances. An unknown host selects none.
Result<HostTarget> find_target(Store& store, const std::string& host);

// Calls decide_host() or, without `decided`, undecide_host(). not_found: there is nothing to do.
Result<std::vector<InstanceName>> override_host(Store& store, const HostTarget& target,
                                                const std::optional<InstanceOverride>& decided);
// Fails if the host leads an election. A drain skips leaders, so stopping the host is unsafe.
Result<void> check_no_leader(Store& store, const HostTarget& target);
// Removes the instance's override. If `weight` is set, an override with only that weight remains.
Result<void> clear_override(Store& store, const InstanceName& name, std::optional<int64_t> weight);
// Returns a warning for each rollout drain that is affected by clearing the target's overrides.
std::vector<std::string> rollout_warnings(Store& store, const HostTarget& target);

}  // namespace conclave::console
