#pragma once

#include <cstdint>
#include <string>

#include "conclave/cli/verbs/context.h"

namespace conclave::cli {

// The store's record of a key at a revision (0: the newest), for formatted().
Result<etcdserverpb::RangeResponse> read_key(Client& client, const std::string& key,
                                             std::int64_t revision = 0);

// Takes the turn from the holder with that fence. If another holds it by now, nothing is
// changed. Returns the exit status.
int break_holder(Client& client, const std::string& name, std::int64_t fence);

}  // namespace conclave::cli
