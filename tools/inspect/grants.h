#pragma once

#include <cstdint>
#include <string>

#include "conclave/client/client.h"
#include "conclave/inspect/key_ranges.h"

// Finds out what a client's user may do. The requests block, and have the errors of a read.
namespace conclave::inspect {

struct Grants {
  KeyRanges reads{};
  KeyRanges writes{};
  bool is_of_login = false;  // they come from the roles of a user who has logged in
};

// The name with which the client logs in, or else that in its certificate. Empty: it has neither.
std::string user_name_of(const Client& client);
// The store's revision, from a linearizable request that needs the right to read these ranges but
// reads nothing.
Result<std::int64_t> probe_ranges(Client& client, const KeyRanges& ranges,
                                  const CallOptions& options);
// If the user's roles cannot be found, the result has those of `tried` that the user may read.
Result<Grants> read_grants(Client& client, const KeyRanges& tried, const CallOptions& options);

}  // namespace conclave::inspect
