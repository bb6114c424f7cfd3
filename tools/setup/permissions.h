#pragma once

#include <optional>
#include <string>
#include <vector>

#include "conclave/client/client.h"

namespace conclave::setup {

inline std::string role_of_host(const std::string& name) {
  return "machine-" + name;
}

struct Permission {
  bool reads = false;
  bool writes = false;
  std::string key{};
  std::string range_end{};  // if empty, the permission covers only `key`

  // Returns the arguments for `role grant-permission`, such as "read '+svc/' --prefix".
  std::string text() const;
  // Returns this permission with the prefix of `key_namespace` added to its keys.
  Permission within(const std::string& key_namespace) const;
  friend bool operator==(const Permission&, const Permission&) = default;
};

// Merges `more` into `permissions`, and returns the combined permission for its key range. A role
// has only one permission per range, so a new grant must include the earlier grant.
Permission add_permission(std::vector<Permission>& permissions, const Permission& more);

// The following functions block, are idempotent, and return any error from the store.

Result<std::vector<Permission>> permissions_of(Client& client, const std::string& role);
// Adds `permissions` to the role without removing any. Returns all that the role then has.
Result<std::vector<Permission>> grant_permissions(Client& client, const std::string& role,
                                                  const std::vector<Permission>& permissions);
// Creates the user and the role if they are missing, and grants the role. No password is set.
Result<void> ensure_user_with_role(Client& client, const std::string& user,
                                   const std::string& role);
// Returns the user's roles, or nullopt if there is no such user.
Result<std::optional<std::vector<std::string>>> roles_of(Client& client, const std::string& user);
Result<bool> is_authentication_on(Client& client);

}  // namespace conclave::setup
