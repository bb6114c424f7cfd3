#pragma once

#include <memory>
#include <string>

#include "conclave/auth/signed_tokens.h"
#include "conclave/base/result.h"

namespace conclave::server {

// JSON web tokens (RFC 7519) with etcd's claims: username, revision and exp. `description` is the
// value of --auth-token, "jwt,sign-method=ES256,priv-key=FILE,pub-key=FILE,ttl=5m". Without
// priv-key tokens are only checked, and others issue them. Their tokens are valid from `nbf` on,
// and one with the claim `aud` only if that names what the description gives as aud=NAME.
//
// Caveat: uses the wall clock, so the clocks of all members and of other issuers of tokens must
// agree.
//
// Errors: invalid_argument, naming the part that is wrong, or the file that has no suitable key.
Result<std::shared_ptr<const auth::SignedTokens>> read_signed_tokens(
    const std::string& description);

}  // namespace conclave::server
