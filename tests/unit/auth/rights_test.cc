#include <set>
#include <string>

#include <gtest/gtest.h>

#include "conclave/auth/accounts.h"

#include "tests/support/rights_model.h"

namespace conclave::auth {
namespace {

using namespace etcdserverpb;  // NOLINT: the requests of this package
using test::RightsModel;

// The accounts and leases that the model describes.
struct World {
  explicit World(const RightsModel& model) {
    AuthUserAddRequest root;
    root.set_name("root");
    EXPECT_TRUE(accounts.apply(root));
    grant("root", "root");
    AuthUserAddRequest user;
    user.set_name("user");
    EXPECT_TRUE(accounts.apply(user));
    for (const auto& [name, permissions] : model.roles) {
      AuthRoleAddRequest role;
      role.set_name(name);
      EXPECT_TRUE(accounts.apply(role));
      grant("user", name);
      for (const RightsModel::Permission& permission : permissions) {
        AuthRoleGrantPermissionRequest request;
        request.set_name(name);
        request.mutable_perm()->set_key(permission.key);
        request.mutable_perm()->set_range_end(permission.range_end);
        request.mutable_perm()->set_permtype(permission.type);
        EXPECT_TRUE(accounts.apply(request));
      }
    }
    for (const auto& [lease, keys] : model.leases) {
      EXPECT_TRUE(lessor.grant(lease, 10, 0));
      for (const std::string& key : keys) lessor.attach(lease, key);
    }
    EXPECT_TRUE(accounts.apply(AuthEnableRequest()));
  }

  void grant(const std::string& user, const std::string& role) {
    AuthUserGrantRoleRequest request;
    request.set_user(user);
    request.set_role(role);
    EXPECT_TRUE(accounts.apply(request));
  }
  bool allows(const api::AnyCall& call) const { return allows(needs_of(call)); }
  bool allows(const Needs& needs) const {
    const Caller user{"user", accounts.revision()};
    const auto allowed = accounts.check(user, needs, lessor);
    EXPECT_TRUE(allowed || allowed == api::Refusal::permission_denied);
    EXPECT_TRUE(accounts.check({"root", accounts.revision()}, needs, lessor));
    return allowed.has_value();
  }

  Accounts accounts;
  lease::Lessor lessor;
};

// All leases of the model, whether they have keys or not.
template <class May>
bool for_all_leases(const RightsModel& model, May may) {
  return std::ranges::all_of(model.leases, [&](const auto& lease) { return may(lease.first); });
}

void check_leases(const World& world, const RightsModel& model) {
  for (std::int64_t id = 1; id <= RightsModel::kLeases + 1; ++id) {
    LeaseRevokeRequest revocation;
    revocation.set_id(id);
    EXPECT_EQ(world.allows(api::LeaseRevokeCall{{&revocation}}), model.may_write_lease(id));
    LeaseKeepAliveRequest renewal;
    renewal.set_id(id);
    EXPECT_EQ(world.allows(api::LeaseKeepAliveCall{{&renewal}}), model.may_write_lease(id));
    LeaseTimeToLiveRequest question;
    question.set_id(id);
    EXPECT_TRUE(world.allows(api::LeaseTimeToLiveCall{{&question}}));
    question.set_keys(true);
    EXPECT_EQ(world.allows(api::LeaseTimeToLiveCall{{&question}}), model.may_read_lease(id));
  }
  const LeaseLeasesRequest all;
  EXPECT_EQ(world.allows(api::LeaseLeasesCall{{&all}}),
            for_all_leases(model, [&](std::int64_t id) { return model.may_read_lease(id); }));
}

// 3,000 worlds with 50 cases each, about half of which are refused.
TEST(Rights, AreThoseOfAPlainModel) {
  Random random(4711);
  int allowed = 0;
  int refused = 0;
  for (int round = 0; round < 3000 && !::testing::Test::HasFailure(); ++round) {
    const RightsModel model(random);
    const World world(model);
    check_leases(world, model);
    for (int i = 0; i < 50; ++i) {
      const RequestOp operation = RightsModel::some_operation(random, 3);
      TxnRequest txn;
      *txn.add_failure() = operation;
      const bool expected = model.allows(operation);
      EXPECT_EQ(world.allows(api::TxnCall{{&txn}}), expected) << txn.ShortDebugString();
      ++(expected ? allowed : refused);
      if (operation.has_request_range()) {
        WatchCreateRequest watch;
        watch.set_key(operation.request_range().key());
        watch.set_range_end(operation.request_range().range_end());
        EXPECT_EQ(world.allows(needs_of(watch)), expected) << watch.ShortDebugString();
      }
    }
  }
  EXPECT_GT(allowed, 30000);
  EXPECT_GT(refused, 30000);
}

}  // namespace
}  // namespace conclave::auth
