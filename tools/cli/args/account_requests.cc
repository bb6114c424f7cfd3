#include "conclave/cli/args/account_requests.h"

#include <span>

#include "conclave/cli/args/requests.h"

namespace conclave::cli {

Result<etcdserverpb::AuthRoleGrantPermissionRequest> grant_permission_request(
    const Arguments& arguments) {
  const std::span<const std::string> operands(arguments.operands);
  const KeyRange range = key_range(arguments, 2);
  const bool has_end = !range.range_end.empty() && range.range_end != std::string(1, '\0');
  if (range.key.empty() && range.range_end.empty()) {
    return usage_error("KEY is empty, so this would grant nothing; for all keys, add --prefix");
  }
  if (has_end && range.range_end <= range.key) {
    return usage_error("RANGE_END does not come after KEY, so this would grant nothing");
  }
  etcdserverpb::AuthRoleGrantPermissionRequest request;
  request.set_name(operands[0]);
  authpb::Permission& permission = *request.mutable_perm();
  permission.set_key(range.key);
  permission.set_range_end(range.range_end);
  if (operands[1] == "read") {
    permission.set_permtype(authpb::Permission::READ);
  } else if (operands[1] == "write") {
    permission.set_permtype(authpb::Permission::WRITE);
  } else if (operands[1] == "readwrite") {
    permission.set_permtype(authpb::Permission::READWRITE);
  } else {
    return usage_error("TYPE is read, write or readwrite, not \"" + operands[1] + "\"");
  }
  return request;
}

Result<etcdserverpb::AuthRoleRevokePermissionRequest> revoke_permission_request(
    const Arguments& arguments) {
  const std::span<const std::string> operands(arguments.operands);
  const KeyRange range = key_range(arguments, 1);
  etcdserverpb::AuthRoleRevokePermissionRequest request;
  request.set_role(operands[0]);
  request.set_key(range.key);
  request.set_range_end(range.range_end);
  return request;
}

NamedPassword split_name(const std::string& text) {
  const std::size_t colon = text.find(':');
  if (colon == std::string::npos) return {text, std::nullopt};
  return {text.substr(0, colon), text.substr(colon + 1)};
}

}  // namespace conclave::cli
