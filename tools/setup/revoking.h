#pragma once

#include <string>

#include "conclave/setup/issuing.h"

// `conclave setup revoke`. It can be repeated, and fails unless every member confirms.
namespace conclave::setup {

class Issuer;

// `machine` is NAME, or NAME=ADDRESS for a former member. Without `is_forced`, a name that nobody
// knows is refused as a typing error.
Result<void> revoke_machine(const IssuingOptions& options, const std::string& machine,
                            bool is_forced);
// Gives the cluster the directory's revocations, and checks each member.
Result<void> confirm_revocations(const IssuingOptions& options);

// For a name that gets rights again: warns of each member that may accept its revoked keys.
void warn_of_unenforced_revocation(const Issuer& issuer, Client& client, const std::string& name);

}  // namespace conclave::setup
