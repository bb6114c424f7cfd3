// W23: the floods of W2 and W4 by a user whose rights are checked.
#include "conclave/api/auth.pb.h"
#include "conclave/bench/load/checked_floods.h"
#include "conclave/bench/workload.h"

namespace conclave::bench {
namespace {

constexpr char kBenchUser[] = "bench";  // also the name of its role
constexpr char kBenchPassword[] = "password";

// The responses to changes of accounts all consist of a header.
Result<void> change_accounts(Rig& rig, const std::string& method, const auto& request) {
  const auto response =
      rig.call<etcdserverpb::AuthEnableResponse>("/etcdserverpb.Auth/" + method, request);
  return response ? Result<void>() : response.error();
}

Result<void> add_user_with_role(Rig& rig, const std::string& name) {
  etcdserverpb::AuthUserAddRequest user;
  user.set_name(name);
  user.set_password(kBenchPassword);
  etcdserverpb::AuthRoleAddRequest role;
  role.set_name(name);
  etcdserverpb::AuthUserGrantRoleRequest grant;
  grant.set_user(name);
  grant.set_role(name);
  Result<void> done = change_accounts(rig, "UserAdd", user);
  if (done) done = change_accounts(rig, "RoleAdd", role);
  if (done) done = change_accounts(rig, "UserGrantRole", grant);
  return done;
}

// The benchmark does not run as root, because servers skip the permission checks for root.
Result<void> enable_authentication(Rig& rig) {
  etcdserverpb::AuthRoleGrantPermissionRequest grant;
  grant.set_name(kBenchUser);
  grant.mutable_perm()->set_permtype(authpb::Permission::READWRITE);
  grant.mutable_perm()->set_key("a");
  grant.mutable_perm()->set_range_end("z");
  Result<void> done = add_user_with_role(rig, "root");
  if (done) done = add_user_with_role(rig, kBenchUser);
  if (done) done = change_accounts(rig, "RoleGrantPermission", grant);
  if (done) done = change_accounts(rig, "AuthEnable", etcdserverpb::AuthEnableRequest());
  return done;
}

}  // namespace

Result<std::vector<Row>> run_with_authentication(Rig& rig) {
  if (const Result<void> enabled = enable_authentication(rig); !enabled) return enabled.error();
  if (rig.revision()) return failure("W23: a client without a token may read");
  etcdserverpb::AuthenticateRequest login;
  login.set_name(kBenchUser);
  login.set_password(kBenchPassword);
  const auto response =
      rig.call<etcdserverpb::AuthenticateResponse>("/etcdserverpb.Auth/Authenticate", login);
  if (!response) return response.error();
  rig.disconnect();
  rig.use_token(response->token());
  return floods_of_puts_and_ranges(rig, 23, "auth");
}

}  // namespace conclave::bench
