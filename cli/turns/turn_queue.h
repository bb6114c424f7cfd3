#pragma once

#include <cstdint>
#include <string>

#include "conclave/cli/verbs/context.h"

namespace conclave::cli {

// For an action, such as "--list", that prints only text or JSON. Errors: invalid_argument.
Result<bool> wants_json(const Arguments& arguments, const std::string& action);

// The store's record of a key at a revision (0: the newest), for a Printer.
Result<etcdserverpb::RangeResponse> read_key(Client& client, const Arguments& arguments,
                                             const std::string& key, std::int64_t revision = 0);

// Takes the turn from the holder with that fence. If another holds it by now, nothing is
// changed. Returns the exit status.
int break_holder(Client& client, const std::string& name, std::int64_t fence);

}  // namespace conclave::cli
