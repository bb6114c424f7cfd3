#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "conclave/cli/verbs/context.h"

namespace conclave::cli {

// The store's record of a key at a revision (0: the newest), for formatted().
Result<etcdserverpb::RangeResponse> read_key(Client& client, const std::string& key,
                                             std::int64_t revision = 0);

// Takes the turn from the holder with that fence. If another holds it by now, nothing is
// changed. Returns the exit status. Without `take`, the holder's key is deleted at once.
int break_holder(Client& client, const std::string& name, std::int64_t fence,
                 const std::function<Result<void>()>& take = nullptr);

}  // namespace conclave::cli
