#pragma once

#include <cstdint>
#include <stop_token>
#include <string>
#include <vector>

#include "conclave/client/client.h"
#include "conclave/console/reading/key_copy.h"
#include "conclave/console/reading/rights.h"

namespace conclave::console {

// The requests by which `conclave status` and the console learn what a store has. All block.

// What the client's user may do. Errors: those of a read.
Result<Rights> read_rights(Client& client, const std::stop_token& stop = {});
// The store's revision, from a linearizable request that needs the right to read these ranges but
// reads nothing.
Result<std::int64_t> probe_ranges(Client& client, const std::vector<KeyRange>& ranges,
                                  const CallOptions& options);
Result<std::int64_t> count_keys(Client& client, const std::vector<KeyRange>& ranges,
                                std::int64_t revision, const std::stop_token& stop);
// These ranges at one revision. No value of users' data is fetched.
Result<KeyCopy> read_copy(Client& client, const std::vector<KeyRange>& ranges, bool with_names,
                          const std::stop_token& stop = {});
// Asks all members at once, for 2 s at most. If none lists the members, they are those of `before`.
ClusterState read_cluster(Client& client, const ClusterState& before,
                          const std::stop_token& stop = {});

// Errors: permission_denied: name or password is wrong; refused: authentication is off; those of a
// read.
Result<void> check_password(Client& client, const std::string& user, const std::string& password,
                            const std::stop_token& stop = {});
// Whether authentication is on. etcd 3.4 has no call for that, and later ones tell only root.
Result<bool> requires_login(Client& client, const std::stop_token& stop = {});

}  // namespace conclave::console
