#pragma once

#include <string>

#include "conclave/setup/issuing.h"

// Implements `conclave setup revoke`. It is idempotent, and fails unless every member confirms.
namespace conclave::setup {

class Issuer;

// Revokes the certificates of `machine`, which is NAME, or NAME=ADDRESS for a former member. If a
// current member is called NAME, it keeps its certificate if it is running, or if ADDRESS is that
// of an earlier member called NAME. An unknown or ambiguous name or address needs `is_forced`.
Result<void> revoke_host(const IssuingOptions& options, const std::string& machine, bool is_forced);
// Sends the directory's revocations to the cluster, and checks that each member enforces them.
Result<void> confirm_revocations(const IssuingOptions& options);

// Call this before granting permissions to `name`. It warns of each member that may still accept
// the revoked keys of `name`. If `must_hold` is set and a member runs etcd, it fails with
// `refused`.
Result<void> check_revocation_holds(Issuer& issuer, Client& client, const std::string& name,
                                    bool must_hold);

}  // namespace conclave::setup
