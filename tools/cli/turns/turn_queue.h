#pragma once

#include <cstdint>
#include <string>

#include "conclave/cli/verbs/context.h"
#include "conclave/session/queue.h"

namespace conclave::cli {

// Reads `key` at `revision` (0 means the latest), and returns the raw response for formatted().
Result<etcdserverpb::RangeResponse> read_key(Client& client, const std::string& key,
                                             std::int64_t revision = 0);

// Reads --timeout and --quiet for a command that evicts a holder.
BreakOptions break_options(const Arguments& arguments, bool force);

// Evicts the holder of a lock or leadership, provided that its fencing token is `fence`. Returns
// the exit status.
int break_holder(Client& client, const std::string& name, std::int64_t fence,
                 const BreakOptions& options);

}  // namespace conclave::cli
