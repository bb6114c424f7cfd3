#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/api/auth.pb.h"
#include "conclave/api/errors.h"
#include "conclave/auth/caller.h"
#include "conclave/auth/key_spans.h"
#include "conclave/auth/needs.h"
#include "conclave/base/result.h"
#include "conclave/lease/lessor.h"

namespace conclave::auth {

// Whether a permission covers any key. Only such permissions can be granted.
bool is_range(const authpb::Permission& permission);

// Users, roles, and the rights of each role, as replicated state: every change is a log entry.
//
// A request is checked against the user's permissions when it executes, not those at login.
// Deleting a user or changing the password invalidates earlier logins.
//
// Refusals have etcd's codes and texts. Passwords arrive hashed; this class never sees one.
//
// Deterministic; not thread-safe; does not block.
class Accounts {
 public:
  // Whether authentication is on. A new cluster begins without it.
  bool enabled() const { return enabled_; }
  // Grows with each change of users and roles.
  std::uint64_t revision() const { return revision_; }

  api::Reply<void> apply(const etcdserverpb::AuthEnableRequest& request);
  api::Reply<void> apply(const etcdserverpb::AuthDisableRequest& request);
  api::Reply<void> apply(const etcdserverpb::AuthUserAddRequest& request);
  api::Reply<void> apply(const etcdserverpb::AuthUserDeleteRequest& request);
  api::Reply<void> apply(const etcdserverpb::AuthUserChangePasswordRequest& request);
  api::Reply<void> apply(const etcdserverpb::AuthUserGrantRoleRequest& request);
  api::Reply<void> apply(const etcdserverpb::AuthUserRevokeRoleRequest& request);
  api::Reply<void> apply(const etcdserverpb::AuthRoleAddRequest& request);
  api::Reply<void> apply(const etcdserverpb::AuthRoleDeleteRequest& request);
  api::Reply<void> apply(const etcdserverpb::AuthRoleGrantPermissionRequest& request);
  api::Reply<void> apply(const etcdserverpb::AuthRoleRevokePermissionRequest& request);

  // These functions leave the response's header to the caller.
  api::Reply<void> read(const etcdserverpb::AuthStatusRequest& request,
                        etcdserverpb::AuthStatusResponse& response) const;
  api::Reply<void> read(const etcdserverpb::AuthUserGetRequest& request,
                        etcdserverpb::AuthUserGetResponse& response) const;
  api::Reply<void> read(const etcdserverpb::AuthUserListRequest& request,
                        etcdserverpb::AuthUserListResponse& response) const;
  api::Reply<void> read(const etcdserverpb::AuthRoleGetRequest& request,
                        etcdserverpb::AuthRoleGetResponse& response) const;
  api::Reply<void> read(const etcdserverpb::AuthRoleListRequest& request,
                        etcdserverpb::AuthRoleListResponse& response) const;

  // The stored hash of the user's password. Refused if authentication is off, or if the user does
  // not exist or has no password.
  api::Reply<std::string> password_hash(std::string_view user) const;
  // False if the user was deleted, created again or given another password after `caller.revision`.
  bool is_valid(const Caller& caller) const;

  // Succeeds if the caller has the permissions for all these needs, or if authentication is off.
  api::Reply<void> check(const Caller& caller, const Needs& needs,
                         const lease::Lessor& lessor) const;

  // Returns the record to store, if anything has changed since the last call.
  std::optional<std::string> take_write();
  std::string encode() const;
  // Replaces the state by a stored record. Errors: Errc::corrupt: the record is damaged, or
  // encode() did not write it. Errc::refused: a later version of the program wrote it.
  Result<void> restore(std::string_view stored);

 private:
  struct User {
    std::string password_hash;
    bool no_password = false;
    std::vector<std::string> roles{};  // sorted
    std::uint64_t since = 0;           // revision of the user's creation or last password

    bool has_role(std::string_view role) const;
  };
  using Role = std::vector<authpb::Permission>;  // sorted by key
  struct Rights {
    KeySpans readable;
    KeySpans writable;
  };

  template <class Map>
  static auto find(Map& map, std::string_view name) -> decltype(&map.begin()->second);
  void changed();
  const Rights& rights_of(const std::string& name, const User& user) const;
  bool allows(const Rights& rights, const Need& need, const lease::Lessor& lessor) const;
  api::Reply<void> check_need(const Caller& caller, const User* user, const Need& need,
                              const lease::Lessor& lessor) const;

  bool enabled_ = false;
  std::uint64_t revision_ = 1;
  std::map<std::string, User, std::less<>> users_;
  std::map<std::string, Role, std::less<>> roles_;
  bool is_changed_ = false;
  // By user. Computed at the user's first request, and cleared by each change.
  mutable std::map<std::string, Rights, std::less<>> rights_;
};

}  // namespace conclave::auth
