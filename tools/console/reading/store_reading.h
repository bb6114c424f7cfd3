#pragma once

#include <cstdint>
#include <map>
#include <stop_token>
#include <string>
#include <vector>

#include "conclave/client/client.h"
#include "conclave/console/reading/key_cache.h"
#include "conclave/console/reading/permissions.h"
#include "conclave/console/reading/store_state.h"
#include "conclave/inspect/grants.h"
#include "conclave/registry/following/missing_report.h"

namespace conclave::console {

// `status` and the console read the store with these blocking calls. A failed read fails the call.

using inspect::probe_ranges;
using inspect::read_cluster;
using inspect::user_name_of;

// Returns the permissions of the client's user, limited to `scope`.
Result<Permissions> read_permissions(Client& client, const Scope& scope,
                                     const std::stop_token& stop = {});

// Reads the recipes' keys that the user may read, all at one revision. It fetches no values of user
// data.
//
// The keys of locks and elections can be anywhere, but each has a lease, so they are found by
// listing the leases. A scan of all keys would make etcd before 3.7 load every value, so it is used
// only if the user may not inspect leases, or if there are fewer keys than leases. A key that is
// deleted or moved to another lease during the call may be missed.
Result<KeyCache> read_recipe_keys(Client& client, const Permissions& permissions,
                                  const std::stop_token& stop = {});
// Reads the items in `ranges` of the uncached recipes (Recipe::is_polled), in a few requests each.
Result<PolledItems> read_polled_items(Client& client, const KeyRanges& ranges,
                                      const std::stop_token& stop = {});
// Returns when each lease expires, in milliseconds since 1970. Unreadable leases are left out.
std::map<LeaseId, std::int64_t> read_expiries(Client& client, const std::vector<LeaseId>& leases,
                                              const std::stop_token& stop = {});

// Returns what bridges such as `dns` report about the services in `ranges`. Ignores read errors.
registry::BridgeReport read_bridges_within(Client& client, const KeyRanges& ranges);

// Fails with permission_denied for a wrong name or password, or refused if authentication is off.
Result<void> check_password(Client& client, const std::string& user, const std::string& password,
                            const std::stop_token& stop = {});
// Fails with permission_denied if authentication is on, even for a client with a certificate. To
// find out, it tries an empty login, because AuthStatus needs root and is missing in etcd 3.4.
Result<void> check_open_to_all(Client& client, const std::stop_token& stop = {});

}  // namespace conclave::console
