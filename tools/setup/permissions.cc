#include "conclave/setup/permissions.h"

#include <algorithm>

#include "conclave/base/bytes.h"
#include "conclave/base/text/display.h"
#include "conclave/client/api_call.h"

namespace conclave::setup {
namespace {

std::string single_quoted(const std::string& key) {
  const std::string word = shell_word(printable(key));
  return word.starts_with('\'') ? word : "'" + word + "'";
}

}  // namespace

std::string Permission::text() const {
  const std::string type = std::string(reads ? "read" : "") + (writes ? "write " : " ");
  const std::string open_end = prefix_end("");
  if (key == open_end && range_end == open_end) return type + "'' --prefix";
  std::string words = type + single_quoted(key);
  if (range_end.empty()) return words;
  if (range_end == open_end) return words + " --from-key";
  return words + " " + (range_end == prefix_end(key) ? "--prefix" : single_quoted(range_end));
}

Permission Permission::within(const std::string& key_namespace) const {
  if (key_namespace.empty()) return *this;
  const std::string open_end = prefix_end("");
  if (range_end.empty()) return {reads, writes, key_namespace + key};
  return {reads, writes, key == open_end ? key_namespace : key_namespace + key,
          range_end == open_end ? prefix_end(key_namespace) : key_namespace + range_end};
}

Permission add_permission(std::vector<Permission>& permissions, const Permission& more) {
  for (Permission& permission : permissions) {
    if (permission.key != more.key || permission.range_end != more.range_end) continue;
    permission.reads |= more.reads;
    permission.writes |= more.writes;
    return permission;
  }
  return permissions.emplace_back(more);
}

Result<std::vector<Permission>> permissions_of(Client& client, const std::string& role) {
  etcdserverpb::AuthRoleGetRequest question;
  question.set_role(role);
  const auto stored = client::call<api::RoleGetCall>(client, question);
  if (!stored) return stored.error();
  std::vector<Permission> all;
  for (const authpb::Permission& one : stored->perm()) {
    add_permission(all, {one.permtype() != authpb::Permission::WRITE,
                         one.permtype() != authpb::Permission::READ, one.key(), one.range_end()});
  }
  return all;
}

Result<std::vector<Permission>> grant_permissions(Client& client, const std::string& role,
                                                  const std::vector<Permission>& permissions) {
  const Result<std::vector<Permission>> stored = permissions_of(client, role);
  if (!stored) return stored.error();
  const std::vector<Permission>& before = *stored;
  std::vector<Permission> all = before;
  for (const Permission& wanted : permissions) {
    const Permission permission = add_permission(all, wanted);
    if (std::ranges::count(before, permission) > 0) continue;
    etcdserverpb::AuthRoleGrantPermissionRequest grant;
    grant.set_name(role);
    grant.mutable_perm()->set_key(permission.key);
    grant.mutable_perm()->set_range_end(permission.range_end);
    grant.mutable_perm()->set_permtype(!permission.writes ? authpb::Permission::READ
                                       : permission.reads ? authpb::Permission::READWRITE
                                                          : authpb::Permission::WRITE);
    if (const auto done = client::call<api::RoleGrantPermissionCall>(client, grant); !done)
      return done.error();
  }
  return all;
}

Result<void> ensure_user_with_role(Client& client, const std::string& user,
                                   const std::string& role) {
  const auto granted = roles_of(client, user);
  if (!granted) return granted.error();
  if (*granted && std::ranges::count(**granted, role) > 0) return {};
  if (!*granted) {
    etcdserverpb::AuthUserAddRequest new_user;
    new_user.set_name(user);
    new_user.mutable_options()->set_no_password(true);
    if (const auto added = client::call<api::UserAddCall>(client, new_user); !added)
      return added.error();
  }
  const auto roles = client::call<api::RoleListCall>(client, {});
  if (!roles) return roles.error();
  if (std::ranges::count(roles->roles(), role) == 0) {
    etcdserverpb::AuthRoleAddRequest new_role;
    new_role.set_name(role);
    if (const auto added = client::call<api::RoleAddCall>(client, new_role); !added)
      return added.error();
  }
  etcdserverpb::AuthUserGrantRoleRequest grant;
  grant.set_user(user);
  grant.set_role(role);
  if (const auto done = client::call<api::UserGrantRoleCall>(client, grant); !done)
    return done.error();
  return {};
}

Result<std::optional<std::vector<std::string>>> roles_of(Client& client, const std::string& user) {
  std::optional<std::vector<std::string>> roles;
  const auto users = client::call<api::UserListCall>(client, {});
  if (!users) return users.error();
  if (std::ranges::count(users->users(), user) == 0) return roles;
  etcdserverpb::AuthUserGetRequest question;
  question.set_name(user);
  const auto found = client::call<api::UserGetCall>(client, question);
  if (!found) return found.error();
  roles.emplace(found->roles().begin(), found->roles().end());
  return roles;
}

Result<bool> is_authentication_on(Client& client) {
  if (const auto status = client::call<api::AuthStatusCall>(client, {})) return status->enabled();
  // etcd 3.4 has no AuthStatus call. Try an empty login, whose error shows if authentication is on.
  const auto login = client::call<api::AuthenticateCall>(client, {});
  if (login || login.error().reason == ErrorReason::login_refused) return true;
  if (login.error().reason == ErrorReason::authentication_off) return false;
  return login.error();
}

}  // namespace conclave::setup
