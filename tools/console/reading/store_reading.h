#pragma once

#include <cstdint>
#include <map>
#include <stop_token>
#include <string>
#include <vector>

#include "conclave/client/client.h"
#include "conclave/console/reading/key_cache.h"
#include "conclave/console/reading/rights.h"
#include "conclave/console/reading/store_state.h"
#include "conclave/inspect/grants.h"
#include "conclave/registry/following/missing_report.h"

namespace conclave::console {

// The requests by which `conclave status` and the console learn what a store has. All block, and
// have the errors of a read.

using inspect::probe_ranges;
using inspect::read_cluster;
using inspect::user_name_of;

// What the client's user may do within the scope.
Result<Rights> read_rights(Client& client, const Scope& scope, const std::stop_token& stop = {});

// The recipes' keys that the user may read, at one revision. No value of users' data is fetched.
//
// The keys of locks and elections may be anywhere, but each has a lease, so they are found through
// the list of leases. Walking all keys instead would make etcd before 3.7 load every value. The
// ranges are walked only if the user may not inspect the leases, or if they have fewer keys than
// the store has leases. A key that is deleted or moved to another lease meanwhile may be missing.
Result<KeyCache> read_recipe_keys(Client& client, const Rights& rights,
                                  const std::stop_token& stop = {});
// The items within these ranges of the recipes that are polled. It costs a few requests for each
// item, and fetches only what their summaries show.
Result<PolledItems> read_polled_items(Client& client, const KeyRanges& ranges,
                                      const std::stop_token& stop = {});
// When these leases expire, in milliseconds since 1970. One that cannot be asked is left out.
std::map<LeaseId, std::int64_t> read_expiries(Client& client, const std::vector<LeaseId>& leases,
                                              const std::stop_token& stop = {});

// What bridges report of the services within these ranges. Never fails.
registry::BridgeReport read_bridges_within(Client& client, const KeyRanges& ranges);

// For StateCache::shortages(): the instances that those services have lost. Never fails.
LostInstances read_lost_instances(Client& client,
                                  const std::map<std::string, std::int64_t>& shortages);

// Errors: permission_denied: name or password is wrong; refused: authentication is off.
Result<void> check_password(Client& client, const std::string& user, const std::string& password,
                            const std::stop_token& stop = {});
// Fails with permission_denied if authentication is on, even if the client's certificate names a
// user. etcd 3.4 has no call that tells this, and later ones tell only root.
Result<void> check_open_to_all(Client& client, const std::stop_token& stop = {});

}  // namespace conclave::console
