#pragma once

#include <string>

#include "conclave/setup/issuing.h"

// `conclave setup revoke`. It can be repeated, and fails unless every member confirms.
namespace conclave::setup {

class Issuer;

// `machine` is NAME, or NAME=ADDRESS for the former member at that address. A running member keeps
// its certificate if it has the name of a former one. Without `is_forced`, this refuses a name that
// nobody knows, and a listed member that may not be the machine that is meant.
Result<void> revoke_machine(const IssuingOptions& options, const std::string& machine,
                            bool is_forced);
// Gives the cluster the directory's revocations, and checks each member.
Result<void> confirm_revocations(const IssuingOptions& options);

// For a name that is about to get rights: warns of each member that may accept its revoked keys.
// Errors: refused: `must_hold` is set, and a member runs etcd or release 0.5.
Result<void> check_revocation_holds(Issuer& issuer, Client& client, const std::string& name,
                                    bool must_hold);

}  // namespace conclave::setup
