#pragma once

#include <optional>
#include <string>
#include <vector>

#include "conclave/client/client.h"

namespace conclave::setup {

// The role that has the rights of this machine's user.
inline std::string role_of_machine(const std::string& name) {
  return "machine-" + name;
}

struct Right {
  bool reads = false;
  bool writes = false;
  std::string key{};
  std::string range_end{};  // empty: only the key

  // As `role grant-permission` takes it: "read '+svc/' --prefix".
  std::string text() const;
  // The right that a client in this namespace needs for the same keys.
  Right within(const std::string& key_namespace) const;
  friend bool operator==(const Right&, const Right&) = default;
};

// A role has one permission for each range, so a further grant must include the earlier one.
// Returns the right of that range as it is afterwards.
Right add_right(std::vector<Right>& rights, const Right& more);

// These block, can be repeated, and have the store's errors.

Result<std::vector<Right>> rights_of(Client& client, const std::string& role);
// Takes nothing away. Returns all rights that the role has afterwards.
Result<std::vector<Right>> grant_rights(Client& client, const std::string& role,
                                        const std::vector<Right>& rights);
// Makes whichever of the two is missing; the user gets no password.
Result<void> ensure_user_with_role(Client& client, const std::string& user,
                                   const std::string& role);
// Nothing if there is no such user.
Result<std::optional<std::vector<std::string>>> roles_of(Client& client, const std::string& user);
Result<bool> is_authentication_on(Client& client);

}  // namespace conclave::setup
