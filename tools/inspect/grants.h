#pragma once

#include <cstdint>
#include <string>

#include "conclave/client/client.h"
#include "conclave/inspect/key_ranges.h"

// These functions find out a user's permissions. They block, and return the store's errors.
namespace conclave::inspect {

struct Grants {
  KeyRanges reads{};
  KeyRanges writes{};
  bool is_of_login = false;  // true if the ranges come from the roles of a user with a password
};

// Returns the client's login name, or else the common name in its certificate, or else "".
std::string user_name_of(const Client& client);
// Tests whether the user may read `ranges`, with a linearizable request that reads no keys. Returns
// the store's revision.
Result<std::int64_t> probe_ranges(Client& client, const KeyRanges& ranges,
                                  const CallOptions& options);
// Returns the user's permissions. If the roles of a certificate's user cannot be read, the result
// has only the ranges in `tried` that a test read shows to be readable.
Result<Grants> read_grants(Client& client, const KeyRanges& tried, const CallOptions& options);

}  // namespace conclave::inspect
