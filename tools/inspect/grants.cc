#include "conclave/inspect/grants.h"

#include <cstddef>
#include <utility>

#include "conclave/base/os/file.h"
#include "conclave/client/api_call.h"
#include "conclave/machine/actions.h"
#include "conclave/tls/common_name.h"

namespace conclave::inspect {
namespace {

constexpr std::size_t kOperationsInTxn = 100;  // a store takes 128 by default

bool lacks_permission(const Error& error) {
  return error.reason == ErrorReason::missing_right;
}

// Every user may ask for its own roles, and for their permissions.
Result<Grants> permissions_by_roles(Client& client, const std::string& user_name,
                                    const CallOptions& options) {
  etcdserverpb::AuthUserGetRequest user;
  user.set_name(user_name);
  const auto roles = client::call<api::UserGetCall>(client, user, options);
  if (!roles) return roles.error();
  Grants permissions;
  for (const std::string& name : roles->roles()) {
    if (name == "root") return Grants{all_keys(), all_keys()};
    etcdserverpb::AuthRoleGetRequest role;
    role.set_role(name);
    const auto got = client::call<api::RoleGetCall>(client, role, options);
    if (!got) return got.error();
    for (const authpb::Permission& permission : got->perm()) {
      const auto range = KeyRange::of_request(permission.key(), permission.range_end())
                             .seen_from(client.options().key_namespace);
      if (!range) continue;
      if (permission.permtype() != authpb::Permission::WRITE) permissions.reads.push_back(*range);
      if (permission.permtype() != authpb::Permission::READ) permissions.writes.push_back(*range);
    }
  }
  return Grants{merged(std::move(permissions.reads)), merged(std::move(permissions.writes))};
}

// Behind a proxy, the store may know the client by a name other than its certificate's. If the
// roles cannot be read, this falls back to probing the ranges in `tried`.
Result<Grants> permissions_by_certificate(Client& client, const KeyRanges& tried,
                                          const CallOptions& options) {
  if (const std::string name = user_name_of(client); !name.empty()) {
    Result<Grants> by_roles = permissions_by_roles(client, name, options);
    if (by_roles || machine::is_transient(by_roles.error().code)) return by_roles;
  }
  Grants permissions;
  for (const KeyRange& range : tried) {
    const auto probed = probe_ranges(client, {range}, options);
    if (probed) permissions.reads.push_back(range);
    if (!probed && !lacks_permission(probed.error())) return probed.error();
  }
  return permissions;
}

}  // namespace

Result<std::int64_t> probe_ranges(Client& client, const KeyRanges& ranges,
                                  const CallOptions& options) {
  for (auto next = ranges.begin();;) {
    // The store checks permissions for both branches, but runs only the empty success branch.
    Txn txn;
    for (; next != ranges.end() && txn.failure.size() < kOperationsInTxn; ++next) {
      txn.failure.emplace_back(Get{.key = next->request_key(), .range_end = next->request_end()});
    }
    const Result<TxnResult> response = client.txn(std::move(txn), options);
    if (!response) return response.error();
    if (next == ranges.end()) return response->revision;
  }
}

std::string user_name_of(const Client& client) {
  const ClientOptions& options = client.options();
  if (!options.user.empty() || options.tls.cert_file.empty()) return options.user;
  return tls::common_name(read_file(options.tls.cert_file).value_or(""));
}

Result<Grants> read_grants(Client& client, const KeyRanges& tried, const CallOptions& options) {
  const Result<std::int64_t> all = probe_ranges(client, all_keys(), options);
  if (!all && !lacks_permission(all.error())) return all.error();
  const Grants everything{all_keys(), all_keys()};
  if (client.options().user.empty()) {
    return all ? everything : permissions_by_certificate(client, tried, options);
  }
  Result<Grants> grants = permissions_by_roles(client, client.options().user, options);
  // While authentication is off, the user need not exist, and the roles mean nothing.
  if (all && !(grants && grants->reads == all_keys())) return everything;
  if (grants) grants->is_of_login = true;
  return grants;
}

}  // namespace conclave::inspect
