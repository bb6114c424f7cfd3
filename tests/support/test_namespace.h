#pragma once

#include <cstdlib>
#include <string>
#include <utility>
#include <vector>

#include "conclave/api/auth.pb.h"
#include "conclave/base/bytes.h"
#include "conclave/base/check.h"
#include "conclave/client/client.h"
#include "conclave/client/raw.h"

#include "tests/support/process.h"

// If the environment variable CONCLAVE_TEST_NAMESPACE is set, the recipes' tests run in that
// namespace, as a user who has no right outside it.
namespace conclave::test {

inline constexpr char kTestPassword[] = "secret";

inline std::string test_namespace() {
  // No test changes its environment. NOLINTNEXTLINE(concurrency-mt-unsafe)
  const char* named = std::getenv("CONCLAVE_TEST_NAMESPACE");
  return named != nullptr ? named : "";
}

// Creates the users "root" and "team", who may use only `prefix`, and turns authentication on.
inline void confine_team(std::vector<std::string> endpoints, const std::string& prefix) {
  Client admin = Client::connect({.endpoints = std::move(endpoints),
                                  .request_timeout = std::chrono::minutes(1)})
                     .value();
  CONCLAVE_CHECK(wait_until([&] { return admin.get("ready").has_value(); }), "no store answers");
  const auto call = [&admin](const std::string& method, const auto& request) {
    const Result<std::string> reply = RawClient(admin).call(
        "/etcdserverpb.Auth/" + method, request.SerializeAsString(), CallKind::write);
    CONCLAVE_CHECK(reply.has_value(), method + ": " + reply.error().message);
  };
  for (const char* name : {"root", "team"}) {
    etcdserverpb::AuthRoleAddRequest role;
    role.set_name(name);
    call("RoleAdd", role);
    etcdserverpb::AuthUserAddRequest user;
    user.set_name(name);
    user.set_password(kTestPassword);
    call("UserAdd", user);
    etcdserverpb::AuthUserGrantRoleRequest grant;
    grant.set_user(name);
    grant.set_role(name);
    call("UserGrantRole", grant);
  }
  etcdserverpb::AuthRoleGrantPermissionRequest right;
  right.set_name("team");
  right.mutable_perm()->set_permtype(authpb::Permission::READWRITE);
  right.mutable_perm()->set_key(prefix);
  right.mutable_perm()->set_range_end(prefix_end(prefix));
  call("RoleGrantPermission", right);
  call("AuthEnable", etcdserverpb::AuthEnableRequest());
}

// Call it once for each new store, before client_options().
inline void prepare_test_namespace(const std::vector<std::string>& endpoints) {
  if (!test_namespace().empty()) confine_team(endpoints, test_namespace());
}

inline ClientOptions client_options(std::vector<std::string> endpoints,
                                    ClientOptions options = {}) {
  options.endpoints = std::move(endpoints);
  options.key_namespace = test_namespace();
  if (options.key_namespace.empty()) return options;
  if (options.user.empty()) options.user = "team";
  options.password = kTestPassword;
  return options;
}

// For what belongs to the whole cluster, such as a compaction.
inline Client connect_as_root(std::vector<std::string> endpoints) {
  const std::string user = test_namespace().empty() ? "" : "root";
  return Client::connect(client_options(std::move(endpoints), {.user = user})).value();
}

}  // namespace conclave::test
