// Users, roles, logging in.
#include <string>

#include "tests/system/api/accounts_fixture.h"

namespace conclave::test {

class UserTest : public AccountsTest {};
CONCLAVE_ON_EVERY_SERVER(UserTest);

struct Step {
  const char* method;
  const char* request;
  const char* answer;
};

TEST_P(UserTest, UsersAndRolesAreKept) {
  for (const Step& step : {
           Step{"AuthStatus", "", "ok authRevision: 1"},
           Step{"AuthEnable", "", "FAILED_PRECONDITION etcdserver: root user does not exist"},
           Step{"UserAdd", "password: 'x'", kNobody},
           Step{"UserAdd", "name: 'root' password: 'r'", "ok"},
           Step{"UserAdd", "name: 'root' password: 'r'",
                "FAILED_PRECONDITION etcdserver: user name already exists"},
           Step{"AuthEnable", "",
                "FAILED_PRECONDITION etcdserver: root user does not have root role"},
           Step{"UserGrantRole", "user: 'root' role: 'root'", "ok"},
           Step{"UserGrantRole", "user: 'root' role: 'root'", "ok"},
           Step{"UserGrantRole", "user: 'ann' role: 'root'",
                "FAILED_PRECONDITION etcdserver: user name not found"},
           Step{"UserGrantRole", "user: 'root' role: 'dev'",
                "FAILED_PRECONDITION etcdserver: role name not found"},
           Step{"UserGet", "name: 'root'", "ok roles: \"root\""},
           Step{"RoleAdd", "", "INVALID_ARGUMENT etcdserver: role name is empty"},
           Step{"RoleAdd", "name: 'dev'", "ok"},
           Step{"RoleAdd", "name: 'dev'",
                "FAILED_PRECONDITION etcdserver: role name already exists"},
           Step{"RoleGet", "role: 'root'", "FAILED_PRECONDITION etcdserver: role name not found"},
           Step{"RoleAdd", "name: 'root'", "ok"},
           Step{"RoleGet", "role: 'root'", "ok perm { permType: READWRITE range_end: \"\\000\" }"},
           Step{"UserAdd", "name: 'np' options { no_password: true } password: 'x'", "ok"},
           Step{"UserGrantRole", "user: 'np' role: 'dev'", "ok"},
           Step{"UserRevokeRole", "name: 'np' role: 'root'",
                "FAILED_PRECONDITION etcdserver: role is not granted to the user"},
           Step{"UserList", "", "ok users: \"np\" users: \"root\""},
           Step{"RoleList", "", "ok roles: \"dev\" roles: \"root\""},
           Step{"AuthStatus", "", "ok authRevision: 7"},
           Step{"RoleDelete", "role: 'dev'", "ok"},
           Step{"RoleDelete", "role: 'dev'", "FAILED_PRECONDITION etcdserver: role name not found"},
           Step{"UserGet", "name: 'np'", "ok"},
           Step{"UserChangePassword", "name: 'np' password: 'x'", "ok"},
           Step{"UserChangePassword", "name: 'ann' password: 'x'",
                "FAILED_PRECONDITION etcdserver: user name not found"},
           Step{"UserDelete", "name: 'np'", "ok"},
           Step{"UserDelete", "name: 'np'", "FAILED_PRECONDITION etcdserver: user name not found"},
           Step{"UserGet", "name: 'np'", "FAILED_PRECONDITION etcdserver: user name not found"},
       }) {
    EXPECT_EQ(ask("", std::string("Auth/") + step.method, step.request), step.answer)
        << step.method << " " << step.request;
  }
  const std::string long_password = "name: 'ann' password: '" + std::string(73, 'x') + "'";
  EXPECT_EQ(ask("", "Auth/UserAdd", long_password),
            "UNKNOWN bcrypt: password length exceeds 72 bytes");
}

TEST_P(UserTest, PermissionsAreRangesOfKeys) {
  ask("", "Auth/RoleAdd", "name: 'dev'");
  for (const Step& step : {
           Step{"RoleGrantPermission", "name: 'dev'",
                "INVALID_ARGUMENT etcdserver: permission not given"},
           Step{"RoleGrantPermission", "name: 'no' perm { key: 'a' }",
                "FAILED_PRECONDITION etcdserver: role name not found"},
           Step{"RoleGrantPermission", "name: 'dev' perm { key: 'c' range_end: 'a' }",
                "INVALID_ARGUMENT etcdserver: invalid auth management"},
           Step{"RoleGrantPermission", "name: 'dev' perm { range_end: 'a' }",
                "INVALID_ARGUMENT etcdserver: invalid auth management"},
           Step{"RoleGrantPermission", "name: 'dev' perm { key: 'b' range_end: '\\000' }", "ok"},
           Step{"RoleGrantPermission", "name: 'dev' perm { key: 'a' permType: WRITE }", "ok"},
           Step{"RoleGrantPermission", "name: 'dev' perm { key: 'a' permType: READWRITE }", "ok"},
           Step{"RoleGet", "role: 'dev'",
                "ok perm { permType: READWRITE key: \"a\" } perm { key: \"b\" range_end: \"\\000\" "
                "}"},
           Step{"RoleRevokePermission", "role: 'dev' key: 'b'",
                "FAILED_PRECONDITION etcdserver: permission is not granted to the role"},
           Step{"RoleRevokePermission", "role: 'dev' key: 'b' range_end: '\\000'", "ok"},
           Step{"RoleGet", "role: 'dev'", "ok perm { permType: READWRITE key: \"a\" }"},
       }) {
    EXPECT_EQ(ask("", std::string("Auth/") + step.method, step.request), step.answer)
        << step.method << " " << step.request;
  }
}

TEST_P(UserTest, OnlyTheRightPasswordOpensAnAccount) {
  constexpr const char* kFailed =
      "INVALID_ARGUMENT etcdserver: authentication failed, invalid user ID or password";
  ask("", "Auth/UserAdd", "name: 'np' options { no_password: true }");
  ask("", "Auth/UserAdd", "name: 'none' password: 'x'");
  ask("", "Auth/UserChangePassword", "name: 'none'");
  enable();
  EXPECT_EQ(log_in("ann", "b"), kFailed);
  EXPECT_EQ(log_in("bob", "a"), kFailed);
  EXPECT_EQ(log_in("none", ""), kFailed);
  EXPECT_EQ(log_in("np", ""),
            "UNKNOWN auth: authentication failed, password was given for no password user");
}

TEST_P(UserTest, ANewPasswordMayBeGivenAsItsHash) {
  const std::string hash_of_b =
      "JDJiJDA0JGpuYldJZG5Ra2tGYTlTYVRIbC8wRC5kSTgwVURqU1doTC5UUDhuMGszenFUUWU0TzlTMEJL";
  enable();
  EXPECT_EQ(
      ask("root", "Auth/UserChangePassword", "name: 'ann' hashedPassword: '" + hash_of_b + "'"),
      "ok");
  EXPECT_NE(ask("root", "Auth/UserChangePassword", "name: 'ann' hashedPassword: '?'"), "ok");
  EXPECT_NE(log_in("ann", "a"), "ok");
  EXPECT_EQ(log_in("ann", "b"), "ok");
}

TEST_P(UserTest, ATokenEndsWithThePassword) {
  enable();
  EXPECT_EQ(ask("ann", "Auth/UserGet", "name: 'ann'"), "ok roles: \"dev\"");
  EXPECT_EQ(ask("root", "Auth/UserChangePassword", "name: 'ann' password: 'b'"), "ok");
  EXPECT_EQ(ask("ann", "Auth/UserGet", "name: 'ann'"), kInvalidToken);
  EXPECT_EQ(ask("ann", "Auth/Authenticate", "name: 'ann' password: 'b'").substr(0, 2), "ok")
      << "an old token does not stand in the way of a new one";
  EXPECT_EQ(log_in("ann", "b"), "ok");
  EXPECT_EQ(ask("ann", "Auth/UserGet", "name: 'ann'"), "ok roles: \"dev\"");
  EXPECT_EQ(ask("root", "Auth/UserDelete", "name: 'ann'"), "ok");
  EXPECT_EQ(ask("ann", "KV/Range", "key: 'a'"), kInvalidToken);
  tokens_["ann"] = "nonsense";
  EXPECT_EQ(ask("ann", "KV/Range", "key: 'a'"), kInvalidToken);
}

TEST_P(UserTest, WithoutAuthenticationNobodyIsAsked) {
  enable();
  EXPECT_EQ(ask("", "KV/Range", "key: 'a'"), kNobody);
  EXPECT_EQ(ask("root", "Auth/AuthDisable", ""), "ok");
  EXPECT_EQ(ask("", "KV/Range", "key: 'a'"), "ok");
  EXPECT_EQ(log_in("root", "r"), "FAILED_PRECONDITION etcdserver: authentication is not enabled");
  EXPECT_EQ(ask("", "Auth/AuthEnable", ""), "ok");
  EXPECT_EQ(ask("root", "KV/Range", "key: 'a'"), kInvalidToken);
  EXPECT_EQ(ask("", "Auth/AuthStatus", ""), "ok enabled: true authRevision: 7");
}

TEST_P(UserTest, RootCannotBeLost) {
  enable();
  constexpr const char* kRefused = "INVALID_ARGUMENT etcdserver: invalid auth management";
  EXPECT_EQ(ask("root", "Auth/UserDelete", "name: 'root'"), kRefused);
  EXPECT_EQ(ask("root", "Auth/UserRevokeRole", "name: 'root' role: 'root'"), kRefused);
  EXPECT_EQ(ask("root", "Auth/RoleDelete", "role: 'root'"), kRefused);
}

}  // namespace conclave::test
