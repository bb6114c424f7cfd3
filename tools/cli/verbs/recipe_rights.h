#pragma once

#include <string>
#include <vector>

#include "conclave/api/rpc.pb.h"
#include "conclave/base/result.h"
#include "conclave/cli/args/parse.h"
#include "conclave/setup/rights.h"

// Which rights a command needs. Pure.
namespace conclave::cli {

inline constexpr RepeatedFlag kForFlag{"for"};
inline constexpr Flag kForRow{
    kForFlag,
    {.help = "grant the rights that this command needs, such as 'lock deploy'; may be repeated"}};

// For command lines such as "elect db --register db". Operands that the rights do not depend on may
// be left out. The rights lie in `key_namespace`, unless a line has a --namespace of its own.
// Errors: invalid_argument, quoting the line.
Result<std::vector<setup::Right>> rights_for(const std::vector<std::string>& lines,
                                             const std::string& key_namespace);

// To the error "permission denied", adds the commands that grant the rights that the user needs for
// this verb, and clears the reason. Returns other errors unchanged. fail() calls it by itself.
Error with_needed_rights(const Arguments& arguments, Error error);
// The same for the command line that would do what has failed.
Error with_needed_rights(const std::vector<std::string>& words, Error error);
// The same for a transaction, whose keys are not on the command line.
Error with_needed_rights(const etcdserverpb::TxnRequest& txn, const std::string& key_namespace,
                         Error error);

}  // namespace conclave::cli
