#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "conclave/cli/verbs/context.h"

namespace conclave::cli {

// Reads `key` at `revision` (0 means the latest), and returns the raw response for formatted().
Result<etcdserverpb::RangeResponse> read_key(Client& client, const std::string& key,
                                             std::int64_t revision = 0);

// Evicts the holder of a lock or leadership, provided that its fencing token is `fence`. Calls
// `take` to evict it, or deletes the holder's key if `take` is null. Returns the exit status.
int break_holder(Client& client, const std::string& name, std::int64_t fence,
                 const std::function<Result<void>()>& take = nullptr);

}  // namespace conclave::cli
