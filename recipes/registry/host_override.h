#pragma once

#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/registry/instance.h"
#include "conclave/store/store.h"

namespace conclave {

// An operator's decision about all instances of one machine: those whose address has this host.
//
// Caveats: a host is compared as it is written, apart from capital letters and the spellings of an
// IP address; no name is looked up. An instance that is first announced later is not affected. The
// instances change one after another, so after an error some may have: call it again.
//
// The calls block, for 5 s at most in each request, and read the whole registry. `store` may be a
// Client. Errors: invalid_argument; those of a transaction.
//
//   auto drained = decide_host(client, "10.0.0.7", {.status = InstanceStatus::draining});
//   reboot();
//   auto back = undecide_host(client, "10.0.0.7");

struct InstanceName {
  std::string service{};
  std::string id{};

  friend bool operator==(const InstanceName&, const InstanceName&) = default;
};

// The host of the instance's address, in the form in which hosts are compared. Does not block.
std::string machine_of(const Instance& instance);

// As Registry::decide() for each instance, in all services. Returns them.
Result<std::vector<InstanceName>> decide_host(Store& store, const std::string& host,
                                              const InstanceOverride& decided);
// Undoes that, also for instances that are not there at present: each gets back the override that
// it had before, or none. One whose own status was decided meanwhile keeps that. Returns them.
// It also ends a rollout's drain of the machine's candidates in elections, and returns each with
// "+elect/NAME" in the place of a service.
Result<std::vector<InstanceName>> undecide_host(Store& store, const std::string& host);

// The entries of `conclave elect --register` whose leader is on this machine at present.
// decide_host() leaves them alone: all candidates share one such entry, so an override would also
// hide the next leader, on another machine.
Result<std::vector<InstanceName>> leaders_at(Store& store, const std::string& host);

}  // namespace conclave
