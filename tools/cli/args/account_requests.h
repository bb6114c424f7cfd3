#pragma once

#include <string>

#include "conclave/api/auth.pb.h"
#include "conclave/base/result.h"
#include "conclave/cli/args/parse.h"

namespace conclave::cli {

// These functions build the requests of the role commands from their command lines. Errors are
// invalid_argument, and say what was expected.

Result<etcdserverpb::AuthRoleGrantPermissionRequest> grant_permission_request(
    const Arguments& arguments);
Result<etcdserverpb::AuthRoleRevokePermissionRequest> revoke_permission_request(
    const Arguments& arguments);

// split_name() splits "ann:secret" at the colon. Without a colon, there is no password.
struct NamedPassword {
  std::string name;
  std::optional<std::string> password;
};
NamedPassword split_name(const std::string& text);

}  // namespace conclave::cli
