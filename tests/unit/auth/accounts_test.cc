#include "conclave/auth/accounts.h"

#include <string>

#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include "conclave/auth/record.pb.h"

#include "tests/support/message_text.h"
#include "tests/support/refusals.h"

namespace conclave::auth {
namespace {

using namespace etcdserverpb;  // NOLINT: the requests of this package
using api::Refusal;

class AccountsTest : public ::testing::Test {
 protected:
  template <class Request>
  static Request parse(const std::string& text) {
    Request request;
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &request)) << text;
    return request;
  }
  // The refusal, or nothing if the change was made.
  template <class Request>
  std::optional<Refusal> change(const std::string& text = "") {
    return test::refusal_in(accounts_.apply(parse<Request>(text)));
  }
  void enable() {
    EXPECT_EQ(change<AuthUserAddRequest>("name: 'root' hashedPassword: 'r'"), std::nullopt);
    EXPECT_EQ(change<AuthUserGrantRoleRequest>("user: 'root' role: 'root'"), std::nullopt);
    EXPECT_EQ(change<AuthUserAddRequest>("name: 'ann' hashedPassword: 'a'"), std::nullopt);
    EXPECT_EQ(change<AuthRoleAddRequest>("name: 'dev'"), std::nullopt);
    EXPECT_EQ(change<AuthUserGrantRoleRequest>("user: 'ann' role: 'dev'"), std::nullopt);
    EXPECT_EQ(change<AuthEnableRequest>(), std::nullopt);
  }
  std::optional<Refusal> refusal(const Caller& caller, const Need& need) const {
    return test::refusal_in(accounts_.check(caller, {need}, lessor_));
  }
  Caller now(const std::string& user) const { return {user, accounts_.revision()}; }

  Accounts accounts_;
  lease::Lessor lessor_;
};

constexpr Need kReadA{Need::Kind::read, "a"};

TEST_F(AccountsTest, RootMustExistBeforeRequestsAreChecked) {
  EXPECT_EQ(change<AuthEnableRequest>(), Refusal::root_user_missing);
  EXPECT_EQ(change<AuthUserAddRequest>("name: 'root'"), std::nullopt);
  EXPECT_EQ(change<AuthEnableRequest>(), Refusal::root_role_missing);
  EXPECT_EQ(refusal({}, kReadA), std::nullopt);
  EXPECT_EQ(change<AuthUserGrantRoleRequest>("user: 'root' role: 'root'"), std::nullopt);
  EXPECT_EQ(change<AuthEnableRequest>(), std::nullopt);
  EXPECT_EQ(refusal({}, kReadA), Refusal::user_name_empty);
  EXPECT_EQ(refusal(now("root"), kReadA), std::nullopt);
}

TEST_F(AccountsTest, RootCannotBeLostWhileRequestsAreChecked) {
  enable();
  EXPECT_EQ(change<AuthUserDeleteRequest>("name: 'root'"), Refusal::invalid_auth_management);
  EXPECT_EQ(change<AuthUserRevokeRoleRequest>("name: 'root' role: 'root'"),
            Refusal::invalid_auth_management);
  EXPECT_EQ(change<AuthRoleDeleteRequest>("role: 'root'"), Refusal::invalid_auth_management);
  EXPECT_EQ(change<AuthDisableRequest>(), std::nullopt);
  EXPECT_EQ(change<AuthUserDeleteRequest>("name: 'root'"), std::nullopt);
}

// Also a request that was under way meanwhile is judged by the rights of the moment.
TEST_F(AccountsTest, RightsCountAtOnce) {
  enable();
  const Caller ann = now("ann");
  EXPECT_EQ(refusal(ann, kReadA), Refusal::permission_denied);
  EXPECT_EQ(change<AuthRoleGrantPermissionRequest>("name: 'dev' perm { key: 'a' }"), std::nullopt);
  EXPECT_EQ(refusal(ann, kReadA), std::nullopt);
  EXPECT_EQ(change<AuthRoleDeleteRequest>("role: 'dev'"), std::nullopt);
  EXPECT_EQ(refusal(ann, kReadA), Refusal::permission_denied);
}

TEST_F(AccountsTest, AUserWithANewPasswordMustLogInAgain) {
  enable();
  EXPECT_EQ(change<AuthRoleGrantPermissionRequest>("name: 'dev' perm { key: 'a' }"), std::nullopt);
  const Caller before = now("ann");
  EXPECT_EQ(change<AuthUserChangePasswordRequest>("name: 'ann' hashedPassword: 'b'"), std::nullopt);
  EXPECT_EQ(refusal(before, kReadA), Refusal::old_auth_revision);
  EXPECT_FALSE(accounts_.is_valid(before));
  EXPECT_EQ(refusal(now("ann"), kReadA), std::nullopt);
}

TEST_F(AccountsTest, AUserOfTheSameNameIsAnother) {
  enable();
  EXPECT_EQ(change<AuthRoleGrantPermissionRequest>("name: 'dev' perm { key: 'a' }"), std::nullopt);
  const Caller before = now("ann");
  EXPECT_EQ(change<AuthUserDeleteRequest>("name: 'ann'"), std::nullopt);
  EXPECT_EQ(refusal(before, kReadA), Refusal::permission_denied);
  EXPECT_EQ(change<AuthUserAddRequest>("name: 'ann' hashedPassword: 'c'"), std::nullopt);
  EXPECT_EQ(refusal(before, kReadA), Refusal::old_auth_revision);
}

// Other than in etcd, where the old one may stay beside it.
TEST_F(AccountsTest, APermissionTakesThePlaceOfTheOneForTheSameRange) {
  enable();
  for (const char* text :
       {"key: 'a' range_end: 'b' permType: READWRITE",
        "key: 'a' range_end: 'c' permType: READWRITE", "key: 'a' range_end: 'c' permType: READ"}) {
    EXPECT_EQ(
        change<AuthRoleGrantPermissionRequest>("name: 'dev' perm {" + std::string(text) + "}"),
        std::nullopt);
  }
  AuthRoleGetResponse role;
  EXPECT_TRUE(accounts_.read(parse<AuthRoleGetRequest>("role: 'dev'"), role));
  EXPECT_EQ(role.perm_size(), 2);
  EXPECT_EQ(refusal(now("ann"), {Need::Kind::write, "bb"}), Refusal::permission_denied);
  EXPECT_EQ(refusal(now("ann"), {Need::Kind::read, "bb"}), std::nullopt);
}

TEST_F(AccountsTest, TheStoredFormHoldsEverything) {
  enable();
  EXPECT_EQ(change<AuthRoleGrantPermissionRequest>("name: 'dev' perm { key: 'a' }"), std::nullopt);
  EXPECT_EQ(change<AuthUserAddRequest>("name: 'np' options { no_password: true }"), std::nullopt);
  const std::optional<std::string> stored = accounts_.take_write();
  ASSERT_TRUE(stored);
  EXPECT_EQ(accounts_.take_write(), std::nullopt);
  Accounts restored;
  ASSERT_TRUE(restored.restore(*stored));
  EXPECT_EQ(restored.encode(), *stored);
  EXPECT_TRUE(restored.check(now("ann"), {kReadA}, lessor_));
  EXPECT_EQ(restored.password_hash("np").error(), Refusal::no_password_user);
  EXPECT_EQ(*restored.password_hash("ann"), "a");
  EXPECT_EQ(restored.restore("\xff").error().code, Errc::corrupt);
}

// As release 0.1 stores a permission whose unknown fields are nested as deeply as a request allows.
TEST_F(AccountsTest, UnknownFieldsOfAPermissionAreReadButNotKept) {
  AuthRoleGrantPermissionRequest grant =
      parse<AuthRoleGrantPermissionRequest>("name: 'dev' perm { permType: WRITE key: 'a' }");
  authpb::Permission& permission = *grant.mutable_perm();
  auto* group = authpb::Permission::GetReflection()->MutableUnknownFields(&permission);
  for (int depth = 0; depth < 299; ++depth) group = group->AddGroup(15);
  EXPECT_EQ(change<AuthRoleAddRequest>("name: 'dev'"), std::nullopt);
  ASSERT_TRUE(accounts_.apply(grant));
  AccountsRecord record;
  ASSERT_TRUE(record.ParseFromString(accounts_.encode()));
  EXPECT_EQ(test::message_text(record.roles(0).permissions(0)), "permType: WRITE key: \"a\"");
  *record.mutable_roles(0)->mutable_permissions(0) = permission;
  Accounts restored;
  ASSERT_TRUE(restored.restore(record.SerializeAsString()));
  EXPECT_EQ(restored.encode(), accounts_.encode());
}

}  // namespace
}  // namespace conclave::auth
