#pragma once

#include <string>
#include <vector>

#include "conclave/api/rpc.pb.h"
#include "conclave/base/result.h"
#include "conclave/cli/args/parse.h"
#include "conclave/setup/permissions.h"

namespace conclave::cli {

inline constexpr Flag kForRow{
    kForFlag,
    {.help = "grant the permissions for a command, such as 'lock deploy'; may be repeated"}};

// Returns the permissions that command lines such as "elect db --register db" need. A line may omit
// operands that do not affect its permissions. The keys are in `key_namespace`, unless a line has
// its own --namespace. Errors: invalid_argument, quoting the line.
Result<std::vector<setup::Permission>> permissions_for(const std::vector<std::string>& lines,
                                                       const std::string& key_namespace);

// If `error` is "permission denied", appends the commands that grant the permissions which this
// verb needs, and clears Error::reason. Returns other errors unchanged. fail() already calls this.
Error with_needed_permissions(const Arguments& arguments, Error error);
// Like the first overload, but names the permissions that the command line `words` needs.
Error with_needed_permissions(const std::vector<std::string>& words, Error error);
// Like the first overload, but takes the keys from `txn`, because they are not on the command line.
Error with_needed_permissions(const etcdserverpb::TxnRequest& txn, const std::string& key_namespace,
                              Error error);

}  // namespace conclave::cli
