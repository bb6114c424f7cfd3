#pragma once

#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/registry/instance.h"
#include "conclave/store/store.h"

namespace conclave {

// Overrides the status or weight of all instances on one host, for example to drain them.
//
// Caveats: hosts are compared as text, ignoring only case and the spelling of IP addresses. No name
// is resolved. Instances that first register later are not affected. The instances are changed one
// by one, so an error may leave some of them unchanged: repeat the call.
//
// The calls read the whole registry, and block for at most 5 s per request. `store` may be a
// Client. They fail with invalid_argument, or with the errors of a transaction.
//
//   auto drained = decide_host(client, "10.0.0.7", {.status = InstanceStatus::draining});
//   reboot();
//   auto back = undecide_host(client, "10.0.0.7");
//
// If the host has other addresses too, pass its instances at those addresses as `also`.

struct InstanceName {
  std::string service{};
  std::string id{};

  friend bool operator==(const InstanceName&, const InstanceName&) = default;
};

// Returns the host part of the instance's address, normalized for comparison. Does not block.
std::string host_of(const Instance& instance);

// Calls Registry::decide() for each instance whose address has this host, and returns them all.
// `also` names the instances that the host has at its other addresses.
Result<std::vector<InstanceName>> decide_host(Store& store, const std::string& host,
                                              const InstanceOverride& decided,
                                              const std::vector<InstanceName>& also = {});
// Undoes decide_host(), and returns the affected instances, including any that are not registered
// now. Each instance gets back its previous override, if it had any. If an operator has set a
// single instance's status after decide_host(), that status is kept.
//
// If `host` has no override from decide_host(), this call undoes a rollout's drain instead. `host`
// may be any address at which the drained machine has an instance. The result then also lists the
// machine's drained election candidates, with "+elect/NAME" as their service.
Result<std::vector<InstanceName>> undecide_host(Store& store, const std::string& host,
                                                const std::vector<InstanceName>& also = {});

// `conclave elect --register` registers one instance that always points to the election's leader.
// Returns the instances of that kind whose leader is on this host. decide_host() skips them,
// because draining such an instance would also hide the next leader, which runs on another host.
Result<std::vector<InstanceName>> leaders_at(Store& store, const std::string& host,
                                             const std::vector<InstanceName>& also = {});

}  // namespace conclave
