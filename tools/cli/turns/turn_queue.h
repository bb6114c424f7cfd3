#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "conclave/cli/verbs/context.h"

namespace conclave::cli {

// Reads `key` at `revision` (0 means the latest), and returns the raw response for formatted().
Result<etcdserverpb::RangeResponse> read_key(Client& client, const std::string& key,
                                             std::int64_t revision = 0);

// Takes the lock or leadership from the holder with `fence`, if it still holds it. Calls `take` to
// do so, or deletes the holder's key at once if `take` is null. Returns the exit status.
int break_holder(Client& client, const std::string& name, std::int64_t fence,
                 const std::function<Result<void>()>& take = nullptr);

}  // namespace conclave::cli
