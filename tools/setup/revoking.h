#pragma once

#include <string>

#include "conclave/setup/issuing.h"

// `conclave setup revoke`. It can be repeated, and fails unless every member confirms.
namespace conclave::setup {

class Issuer;

// `machine` is NAME, or NAME=ADDRESS for a former member that the record may lack. Only the listed
// member of that name keeps a certificate, if it runs or the address is a predecessor's. Without
// `is_forced`, this refuses an unknown name or address, and a listed member that may not be meant.
Result<void> revoke_machine(const IssuingOptions& options, const std::string& machine,
                            bool is_forced);
// Gives the cluster the directory's revocations, and checks each member.
Result<void> confirm_revocations(const IssuingOptions& options);

// For a name that is about to get rights: warns of each member that may accept its revoked keys.
// Errors: refused: `must_hold` is set, and a member runs etcd.
Result<void> check_revocation_holds(Issuer& issuer, Client& client, const std::string& name,
                                    bool must_hold);

}  // namespace conclave::setup
