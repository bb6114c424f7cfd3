#include "conclave/auth/accounts.h"

#include <algorithm>
#include <utility>

#include <google/protobuf/io/coded_stream.h>

#include "conclave/auth/record.pb.h"
#include "conclave/base/text/format.h"

namespace conclave::auth {
namespace {

using api::Refusal;
using api::Reply;
using authpb::Permission;
using namespace etcdserverpb;  // NOLINT: a list of this package's requests

// The name of the user, and of the role, that may do everything.
constexpr std::string_view kRoot = "root";

constexpr std::uint32_t kAccountsVersion = 1;
// Release 0.1 stores the unknown fields of a permission, nested as deeply as a log entry allows.
constexpr int kStoredNestingMax = 400;

}  // namespace

bool is_range(const Permission& permission) {
  if (permission.key().empty()) return false;
  const std::string& end = permission.range_end();
  return end.empty() || end == std::string_view("\0", 1) || permission.key() < end;
}

bool Accounts::User::has_role(std::string_view role) const {
  return std::ranges::binary_search(roles, role);
}

template <class Map>
auto Accounts::find(Map& map, std::string_view name) -> decltype(&map.begin()->second) {
  const auto found = map.find(name);
  return found == map.end() ? nullptr : &found->second;
}

void Accounts::changed() {
  ++revision_;
  is_changed_ = true;
  rights_.clear();
}

Reply<void> Accounts::apply(const AuthEnableRequest&) {
  if (enabled_) return {};
  const User* root = find(users_, kRoot);
  if (root == nullptr) return Refusal::root_user_missing;
  if (!root->has_role(kRoot)) return Refusal::root_role_missing;
  enabled_ = true;
  is_changed_ = true;
  return {};
}

Reply<void> Accounts::apply(const AuthDisableRequest&) {
  if (!enabled_) return {};
  enabled_ = false;
  changed();
  return {};
}

Reply<void> Accounts::apply(const AuthUserAddRequest& request) {
  if (request.name().empty()) return Refusal::user_name_empty;
  const auto [user, is_new] = users_.try_emplace(request.name());
  if (!is_new) return Refusal::user_exists;
  changed();
  const bool no_password = request.options().no_password();
  user->second = {.password_hash = no_password ? std::string() : request.hashedpassword(),
                  .no_password = no_password,
                  .since = revision_};
  return {};
}

Reply<void> Accounts::apply(const AuthUserDeleteRequest& request) {
  if (enabled_ && request.name() == kRoot) return Refusal::invalid_auth_management;
  if (users_.erase(request.name()) == 0) return Refusal::user_not_found;
  changed();
  return {};
}

Reply<void> Accounts::apply(const AuthUserChangePasswordRequest& request) {
  User* user = find(users_, request.name());
  if (user == nullptr) return Refusal::user_not_found;
  changed();
  if (!user->no_password) user->password_hash = request.hashedpassword();
  user->since = revision_;
  return {};
}

Reply<void> Accounts::apply(const AuthUserGrantRoleRequest& request) {
  User* user = find(users_, request.user());
  if (user == nullptr) return Refusal::user_not_found;
  const std::string& role = request.role();
  if (role != kRoot && !roles_.contains(role)) return Refusal::role_not_found;
  if (user->has_role(role)) return {};
  user->roles.insert(std::ranges::lower_bound(user->roles, role), role);
  changed();
  return {};
}

Reply<void> Accounts::apply(const AuthUserRevokeRoleRequest& request) {
  if (enabled_ && request.name() == kRoot && request.role() == kRoot) {
    return Refusal::invalid_auth_management;
  }
  User* user = find(users_, request.name());
  if (user == nullptr) return Refusal::user_not_found;
  if (std::erase(user->roles, request.role()) == 0) return Refusal::role_not_granted;
  changed();
  return {};
}

Reply<void> Accounts::apply(const AuthRoleAddRequest& request) {
  if (request.name().empty()) return Refusal::role_name_empty;
  if (!roles_.try_emplace(request.name()).second) return Refusal::role_exists;
  changed();
  return {};
}

Reply<void> Accounts::apply(const AuthRoleDeleteRequest& request) {
  if (enabled_ && request.role() == kRoot) return Refusal::invalid_auth_management;
  if (roles_.erase(request.role()) == 0) return Refusal::role_not_found;
  for (auto& [name, user] : users_) std::erase(user.roles, request.role());
  changed();
  return {};
}

Reply<void> Accounts::apply(const AuthRoleGrantPermissionRequest& request) {
  if (!request.has_perm()) return Refusal::permission_not_given;
  if (!is_range(request.perm())) return Refusal::invalid_auth_management;
  Role* role = find(roles_, request.name());
  if (role == nullptr) return Refusal::role_not_found;
  const Permission& given = request.perm();
  const auto same_key = std::ranges::equal_range(*role, given.key(), {}, &Permission::key);
  const auto same = std::ranges::find(same_key, given.range_end(), &Permission::range_end);
  if (same == same_key.end()) {
    // Unknown fields would be stored, and sent to clients that may be unable to read them.
    role->insert(same, given)->DiscardUnknownFields();
  } else {
    same->set_permtype(given.permtype());
  }
  changed();
  return {};
}

Reply<void> Accounts::apply(const AuthRoleRevokePermissionRequest& request) {
  Role* role = find(roles_, request.role());
  if (role == nullptr) return Refusal::role_not_found;
  const std::size_t count = std::erase_if(*role, [&](const Permission& permission) {
    return permission.key() == request.key() && permission.range_end() == request.range_end();
  });
  if (count == 0) return Refusal::permission_not_granted;
  changed();
  return {};
}

Reply<void> Accounts::read(const AuthStatusRequest&, AuthStatusResponse& response) const {
  response.set_enabled(enabled_);
  response.set_authrevision(revision_);
  return {};
}

Reply<void> Accounts::read(const AuthUserGetRequest& request, AuthUserGetResponse& response) const {
  const User* user = find(users_, request.name());
  if (user == nullptr) return Refusal::user_not_found;
  response.mutable_roles()->Assign(user->roles.begin(), user->roles.end());
  return {};
}

Reply<void> Accounts::read(const AuthUserListRequest&, AuthUserListResponse& response) const {
  for (const auto& [name, user] : users_) response.add_users(name);
  return {};
}

Reply<void> Accounts::read(const AuthRoleGetRequest& request, AuthRoleGetResponse& response) const {
  const Role* role = find(roles_, request.role());
  if (role == nullptr) return Refusal::role_not_found;
  if (request.role() == kRoot) {
    Permission& all = *response.add_perm();
    all.set_permtype(Permission::READWRITE);
    all.set_range_end(std::string(1, '\0'));
  } else {
    response.mutable_perm()->Assign(role->begin(), role->end());
  }
  return {};
}

Reply<void> Accounts::read(const AuthRoleListRequest&, AuthRoleListResponse& response) const {
  for (const auto& [name, role] : roles_) response.add_roles(name);
  return {};
}

Reply<std::string> Accounts::password_hash(std::string_view name) const {
  if (!enabled_) return Refusal::authentication_not_enabled;
  const User* user = find(users_, name);
  if (user == nullptr) return Refusal::authentication_failed;
  if (user->no_password) return Refusal::no_password_user;
  return user->password_hash;
}

bool Accounts::is_valid(const Caller& caller) const {
  const User* user = find(users_, caller.user);
  return user != nullptr && user->since <= caller.revision;
}

const Accounts::Rights& Accounts::rights_of(const std::string& name, const User& user) const {
  if (const auto known = rights_.find(name); known != rights_.end()) return known->second;
  std::vector<KeySpans::Span> readable;
  std::vector<KeySpans::Span> writable;
  for (const std::string& role : user.roles) {
    const Role* permissions = find(roles_, role);
    if (permissions == nullptr) continue;  // the role root, which need not exist
    for (const Permission& permission : *permissions) {
      const KeySpans::Span span = KeySpans::span_of(permission.key(), permission.range_end());
      const auto type = permission.permtype();
      if (type == Permission::READ || type == Permission::READWRITE) readable.push_back(span);
      if (type == Permission::WRITE || type == Permission::READWRITE) writable.push_back(span);
    }
  }
  Rights rights{KeySpans(std::move(readable)), KeySpans(std::move(writable))};
  return rights_.emplace(name, std::move(rights)).first->second;
}

bool Accounts::allows(const Rights& rights, const Need& need, const lease::Lessor& lessor) const {
  const auto covers = [](const KeySpans& spans, const lease::Lessor::Keys* keys) {
    return keys == nullptr || spans.covers(*keys);
  };
  switch (need.kind) {
    case Need::Kind::read:
      return rights.readable.covers(need.key, need.range_end);
    case Need::Kind::write:
      return rights.writable.covers(need.key, need.range_end);
    case Need::Kind::read_lease:
      return covers(rights.readable, lessor.keys(need.lease));
    case Need::Kind::write_lease:
      return covers(rights.writable, lessor.keys(need.lease));
    case Need::Kind::read_leases:
      return lessor.all_keys(
          [&](const lease::Lessor::Keys& keys) { return rights.readable.covers(keys); });
    default:
      return false;
  }
}

api::Reply<void> Accounts::check_need(const Caller& caller, const User* user, const Need& need,
                                      const lease::Lessor& lessor) const {
  using Kind = Need::Kind;
  if (need.kind == Kind::login) return {};
  if (user == nullptr) {
    const bool asks_for_root =
        need.kind == Kind::root || need.kind == Kind::self || need.kind == Kind::role;
    return asks_for_root ? Refusal::user_not_found : Refusal::permission_denied;
  }
  const bool allowed = user->has_role(kRoot) ||
                       (need.kind == Kind::self && need.key == caller.user) ||
                       (need.kind == Kind::role && user->has_role(need.key)) ||
                       allows(rights_of(caller.user, *user), need, lessor);
  if (!allowed) return Refusal::permission_denied;
  return {};
}

api::Reply<void> Accounts::check(const Caller& caller, const Needs& needs,
                                 const lease::Lessor& lessor) const {
  if (!enabled_ || needs.empty()) return {};
  if (caller.user.empty()) return Refusal::user_name_empty;
  const User* user = find(users_, caller.user);
  if (user != nullptr && user->since > caller.revision) return Refusal::old_auth_revision;
  for (const Need& need : needs) {
    if (auto allowed = check_need(caller, user, need, lessor); !allowed) return allowed;
  }
  return {};
}

std::optional<std::string> Accounts::take_write() {
  if (!std::exchange(is_changed_, false)) return std::nullopt;
  return encode();
}

std::string Accounts::encode() const {
  AccountsRecord record;
  record.set_version(kAccountsVersion);
  record.set_enabled(enabled_);
  record.set_revision(revision_);
  for (const auto& [name, user] : users_) {
    UserRecord& stored = *record.add_users();
    stored.set_name(name);
    stored.set_password_hash(user.password_hash);
    stored.set_no_password(user.no_password);
    stored.mutable_roles()->Assign(user.roles.begin(), user.roles.end());
    stored.set_since(user.since);
  }
  for (const auto& [name, permissions] : roles_) {
    RoleRecord& stored = *record.add_roles();
    stored.set_name(name);
    stored.mutable_permissions()->Assign(permissions.begin(), permissions.end());
  }
  return record.SerializeAsString();
}

Result<void> Accounts::restore(std::string_view stored) {
  AccountsRecord record;
  google::protobuf::io::CodedInputStream input(reinterpret_cast<const std::uint8_t*>(stored.data()),
                                               static_cast<int>(stored.size()));
  input.SetRecursionLimit(kStoredNestingMax);
  if (!record.ParseFromCodedStream(&input) || !input.ConsumedEntireMessage()) {
    return Error{Errc::corrupt, "the stored users cannot be decoded"};
  }
  record.DiscardUnknownFields();
  if (record.version() != kAccountsVersion) {
    return Error{Errc::refused,
                 formatted("the users are stored in version {}, which this program does not know",
                           record.version())};
  }
  Accounts restored;
  restored.enabled_ = record.enabled();
  restored.revision_ = record.revision();
  for (const UserRecord& user : record.users()) {
    restored.users_.emplace(user.name(), User{.password_hash = user.password_hash(),
                                              .no_password = user.no_password(),
                                              .roles = {user.roles().begin(), user.roles().end()},
                                              .since = user.since()});
  }
  for (const RoleRecord& role : record.roles()) {
    restored.roles_.emplace(role.name(),
                            Role(role.permissions().begin(), role.permissions().end()));
  }
  *this = std::move(restored);
  return {};
}

}  // namespace conclave::auth
