#pragma once

#include <string>

#include "conclave/api/auth.pb.h"
#include "conclave/cli/format/printer.h"

namespace conclave::cli {

// Texts about users and roles; see printer.h.

Result<std::string> formatted(const PrintOptions& options,
                              const etcdserverpb::AuthStatusResponse& reply);
Result<std::string> formatted(const PrintOptions& options,
                              const etcdserverpb::AuthUserListResponse& reply);
Result<std::string> formatted(const PrintOptions& options,
                              const etcdserverpb::AuthRoleListResponse& reply);
// `user` and `role`: the names that were asked for; the replies do not contain them.
Result<std::string> formatted(const PrintOptions& options,
                              const etcdserverpb::AuthUserGetResponse& reply,
                              const std::string& user);
Result<std::string> formatted(const PrintOptions& options,
                              const etcdserverpb::AuthRoleGetResponse& reply,
                              const std::string& role);

// For the simple format.
std::string revoked_text(const etcdserverpb::AuthRoleRevokePermissionRequest& request);

}  // namespace conclave::cli
