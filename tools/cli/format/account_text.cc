#include "conclave/cli/format/account_text.h"

#include "conclave/base/bytes.h"
#include "conclave/base/text/format.h"
#include "conclave/cli/format/fields.h"

namespace conclave::cli {
namespace {

const std::string kNoEnd(1, '\0');

std::string range_text(const std::string& key, const std::string& range_end) {
  if (range_end.empty()) return key;
  std::string text = "[" + key + ", " + (range_end == kNoEnd ? "<open ended>" : range_end + ")");
  if (prefix_end(key) == range_end) text += " (prefix " + key + ")";
  return text;
}

std::string permissions_text(const etcdserverpb::AuthRoleGetResponse& reply,
                             authpb::Permission::Type type) {
  std::string text;
  for (const authpb::Permission& permission : reply.perm()) {
    if (permission.permtype() != type && permission.permtype() != authpb::Permission::READWRITE) {
      continue;
    }
    text += "\t" + range_text(permission.key(), permission.range_end()) + "\n";
  }
  return text;
}

template <class Reply>
Result<std::string> list_of_names(const PrintOptions& options, const Reply& reply,
                                  std::string_view field_name,
                                  const google::protobuf::RepeatedPtrField<std::string>& names) {
  if (options.format == Format::simple)
    return names.empty() ? std::string() : joined(names, "\n") + "\n";
  if (options.format != Format::fields) return encoded(options, reply);
  return header_fields(reply.header()) + repeated_field(field_name, names);
}

}  // namespace

Result<std::string> formatted(const PrintOptions& options,
                              const etcdserverpb::AuthStatusResponse& reply) {
  if (options.format == Format::simple) {
    return formatted("Authentication Status: {}\nAuthRevision: {}\n",
                     reply.enabled() ? "true" : "false", reply.authrevision());
  }
  if (options.format != Format::fields) return encoded(options, reply);
  return header_fields(reply.header()) + bool_field("Enabled", reply.enabled()) +
         field("AuthRevision", reply.authrevision());
}

Result<std::string> formatted(const PrintOptions& options,
                              const etcdserverpb::AuthUserListResponse& reply) {
  return list_of_names(options, reply, "Users", reply.users());
}

Result<std::string> formatted(const PrintOptions& options,
                              const etcdserverpb::AuthRoleListResponse& reply) {
  return list_of_names(options, reply, "Roles", reply.roles());
}

Result<std::string> formatted(const PrintOptions& options,
                              const etcdserverpb::AuthUserGetResponse& reply,
                              const std::string& user) {
  if (options.format != Format::simple)
    return list_of_names(options, reply, "Roles", reply.roles());
  std::string text = "User: " + user + "\nRoles:";
  for (const std::string& role : reply.roles()) text += " " + role;
  return text + "\n";
}

Result<std::string> formatted(const PrintOptions& options,
                              const etcdserverpb::AuthRoleGetResponse& reply,
                              const std::string& role) {
  if (options.format == Format::simple) {
    return "Role " + role + "\nKV Read:\n" + permissions_text(reply, authpb::Permission::READ) +
           "KV Write:\n" + permissions_text(reply, authpb::Permission::WRITE);
  }
  if (options.format != Format::fields) return encoded(options, reply);
  std::string out = header_fields(reply.header());
  for (const authpb::Permission& permission : reply.perm()) {
    out += unquoted_field("PermType", " " + authpb::Permission::Type_Name(permission.permtype()));
    out += field("Key", permission.key()) + field("RangeEnd", permission.range_end());
  }
  return out;
}

std::string revoked_text(const etcdserverpb::AuthRoleRevokePermissionRequest& request) {
  if (request.range_end().empty()) {
    return "Permission of key " + request.key() + " is revoked from role " + request.role() + "\n";
  }
  const std::string end =
      request.range_end() == kNoEnd ? "<open ended>" : request.range_end() + ")";
  return formatted("Permission of range [{}, {} is revoked from role {}\n", request.key(), end,
                   request.role());
}

}  // namespace conclave::cli
