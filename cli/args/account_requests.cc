#include "conclave/cli/args/account_requests.h"

#include <span>

#include "conclave/base/bytes.h"
#include "conclave/cli/args/requests.h"

namespace conclave::cli {
namespace {

Error invalid_account(std::string message) {
  return {Errc::invalid_argument, std::move(message)};
}

// The range that KEY, perhaps RANGE_END, and the flags --prefix and --from-key name.
Result<KeyRange> range_of(const Arguments& arguments, std::span<const std::string> operands) {
  const bool prefix = arguments.is_set("prefix");
  const bool from_key = arguments.is_set("from-key");
  if (prefix && from_key) return invalid_account("--prefix and --from-key exclude each other");
  const std::string& key = operands[0];
  const std::string everything(1, '\0');
  if (operands.size() > 1) {
    if (prefix || from_key) {
      return invalid_account("RANGE_END and --prefix or --from-key exclude each other");
    }
    return KeyRange{key, operands[1]};
  }
  if (!prefix && !from_key) return KeyRange{key, ""};
  if (key.empty()) return KeyRange{everything, everything};
  return KeyRange{key, prefix ? prefix_end(key) : everything};
}

}  // namespace

Result<etcdserverpb::AuthRoleGrantPermissionRequest> grant_permission_request(
    const Arguments& arguments) {
  const std::span<const std::string> operands(arguments.operands);
  const auto range = range_of(arguments, operands.subspan(2));
  if (!range) return range.error();
  etcdserverpb::AuthRoleGrantPermissionRequest request;
  request.set_name(operands[0]);
  authpb::Permission& permission = *request.mutable_perm();
  permission.set_key(range->key);
  permission.set_range_end(range->range_end);
  if (operands[1] == "read") {
    permission.set_permtype(authpb::Permission::READ);
  } else if (operands[1] == "write") {
    permission.set_permtype(authpb::Permission::WRITE);
  } else if (operands[1] == "readwrite") {
    permission.set_permtype(authpb::Permission::READWRITE);
  } else {
    return invalid_account("TYPE is read, write or readwrite, not \"" + operands[1] + "\"");
  }
  return request;
}

Result<etcdserverpb::AuthRoleRevokePermissionRequest> revoke_permission_request(
    const Arguments& arguments) {
  const std::span<const std::string> operands(arguments.operands);
  const auto range = range_of(arguments, operands.subspan(1));
  if (!range) return range.error();
  etcdserverpb::AuthRoleRevokePermissionRequest request;
  request.set_role(operands[0]);
  request.set_key(range->key);
  request.set_range_end(range->range_end);
  return request;
}

NamedPassword split_name(const std::string& text) {
  const std::size_t colon = text.find(':');
  if (colon == std::string::npos) return {text, std::nullopt};
  return {text.substr(0, colon), text.substr(colon + 1)};
}

}  // namespace conclave::cli
