// The rights of users.
#include <string>

#include "tests/support/message_text.h"
#include "tests/support/rights_model.h"
#include "tests/system/api/accounts_fixture.h"

namespace conclave::test {

class RightsTest : public AccountsTest {};
CONCLAVE_ON_EVERY_SERVER(RightsTest);

TEST_P(RightsTest, EveryCallAsksForItsRight) {
  enable();
  struct Call {
    const char* method;
    const char* request;
  };
  // Ann may read and write nothing.
  for (const Call& call : {Call{"KV/Range", "key: 'a'"},
                           Call{"KV/Range", "key: 'a' serializable: true"},
                           Call{"KV/Put", "key: 'a'"},
                           Call{"KV/DeleteRange", "key: 'a'"},
                           Call{"KV/Txn", "compare { key: 'a' }"},
                           Call{"KV/Compact", "revision: 1"},
                           Call{"Maintenance/Alarm", "action: DEACTIVATE"},
                           Call{"Maintenance/Hash", ""},
                           Call{"Maintenance/HashKV", ""},
                           Call{"Maintenance/Defragment", ""},
                           Call{"Maintenance/MoveLeader", "targetID: 7"},
                           Call{"Maintenance/Snapshot", ""},
                           Call{"Cluster/MemberAdd", "peerURLs: 'http://127.0.0.1:1'"},
                           Call{"Cluster/MemberRemove", "ID: 7"},
                           Call{"Cluster/MemberUpdate", "ID: 7 peerURLs: 'http://127.0.0.1:1'"},
                           Call{"Cluster/MemberPromote", "ID: 7"},
                           Call{"Auth/AuthEnable", ""},
                           Call{"Auth/AuthDisable", ""},
                           Call{"Auth/UserAdd", "name: 'b' password: 'b'"},
                           Call{"Auth/UserDelete", "name: 'ann'"},
                           Call{"Auth/UserChangePassword", "name: 'ann' password: 'b'"},
                           Call{"Auth/UserGrantRole", "user: 'ann' role: 'root'"},
                           Call{"Auth/UserRevokeRole", "name: 'ann' role: 'dev'"},
                           Call{"Auth/UserGet", "name: 'root'"},
                           Call{"Auth/UserList", ""},
                           Call{"Auth/RoleAdd", "name: 'b'"},
                           Call{"Auth/RoleDelete", "role: 'dev'"},
                           Call{"Auth/RoleGrantPermission", "name: 'dev' perm { key: 'a' }"},
                           Call{"Auth/RoleRevokePermission", "role: 'dev' key: 'a'"},
                           Call{"Auth/RoleGet", "role: 'root'"},
                           Call{"Auth/RoleList", ""}}) {
    EXPECT_EQ(ask("", call.method, call.request), kNobody) << call.method;
    EXPECT_EQ(ask("ann", call.method, call.request), kDenied) << call.method;
  }
  // These she may do as a user.
  for (const Call& call :
       {Call{"Lease/LeaseGrant", "TTL: 60 ID: 7"},
        Call{"Lease/LeaseTimeToLive", "ID: 7 keys: true"}, Call{"Lease/LeaseLeases", ""},
        Call{"Lease/LeaseRevoke", "ID: 7"}, Call{"Maintenance/Status", ""},
        Call{"Maintenance/Alarm", ""}, Call{"Cluster/MemberList", ""},
        Call{"Auth/UserGet", "name: 'ann'"}, Call{"Auth/RoleGet", "role: 'dev'"}}) {
    EXPECT_EQ(ask("", call.method, call.request), kNobody) << call.method;
    EXPECT_EQ(ask("ann", call.method, call.request).substr(0, 2), "ok") << call.method;
  }
  EXPECT_EQ(ask("", "Lease/LeaseKeepAlive", "ID: 7"), kNobody);
  EXPECT_EQ(ask("", "KV/Txn", ""), "ok succeeded: true");
  EXPECT_EQ(ask("", "KV/Range", ""), "INVALID_ARGUMENT etcdserver: key is not provided");
}

TEST_P(RightsTest, ALeaseBelongsToThoseWhoMayWriteItsKeys) {
  enable();
  permit("key: 'a' range_end: 'c' permType: READWRITE");
  permit("key: 'w' permType: WRITE");
  for (const char* request : {"TTL: 60 ID: 7", "TTL: 60 ID: 8", "TTL: 60 ID: 9"}) {
    ask("root", "Lease/LeaseGrant", request);
  }
  for (const char* request : {"key: 'z' lease: 7", "key: 'a' lease: 8", "key: 'w' lease: 9"}) {
    EXPECT_EQ(ask("root", "KV/Put", request), "ok");
  }
  EXPECT_EQ(ask("ann", "KV/Put", "key: 'b' lease: 7"), kDenied);
  EXPECT_EQ(ask("ann", "KV/Txn", "success { request_put { key: 'b' lease: 7 } }"), kDenied);
  EXPECT_EQ(ask("ann", "KV/Put", "key: 'b' lease: 8"), "ok");
  EXPECT_EQ(ask("ann", "KV/Put", "key: 'b' lease: 77"),
            "NOT_FOUND etcdserver: requested lease not found");
  EXPECT_EQ(ask("ann", "Lease/LeaseKeepAlive", "ID: 7"), kDenied);
  EXPECT_EQ(ask("ann", "Lease/LeaseTimeToLive", "ID: 7 keys: true"), kDenied);
  EXPECT_EQ(ask("ann", "Lease/LeaseTimeToLive", "ID: 9 keys: true"), kDenied);
  EXPECT_EQ(ask("ann", "Lease/LeaseLeases", ""), kDenied);
  EXPECT_EQ(ask("ann", "Lease/LeaseRevoke", "ID: 7"), kDenied);
  EXPECT_EQ(ask("ann", "Lease/LeaseRevoke", "ID: 8"), "ok");
  EXPECT_EQ(ask("ann", "Lease/LeaseRevoke", "ID: 9"), "ok");
}

TEST_P(RightsTest, AWatcherMayReadWhatItWatches) {
  enable();
  permit("key: 'a' range_end: 'c' permType: READ");
  constexpr const char* kRefused =
      "rpc error: code = PermissionDenied desc = etcdserver: permission "
      "denied";
  const auto refused = [](const std::string& answer, const std::string& reason) {
    return answer.find(reason) != std::string::npos && answer.find("created") != std::string::npos;
  };
  const std::string for_nobody = watch()->create("key: 'a'");
  EXPECT_TRUE(refused(for_nobody,
                      "rpc error: code = InvalidArgument desc = etcdserver: user name is empty"))
      << for_nobody;
  const auto stream = watch(token("ann"));
  for (const char* request : {"key: 'c'", "key: 'b' range_end: 'd'", "range_end: '\\000'"}) {
    const std::string answer = stream->create(request);
    EXPECT_TRUE(refused(answer, kRefused)) << answer;
  }
  const std::string created = stream->create("key: 'a' range_end: 'c'");
  EXPECT_FALSE(refused(created, kRefused)) << created;
  ask("root", "KV/Put", "key: 'b' value: '1'");
  EXPECT_NE(stream->next().find("b=1"), std::string::npos);
  // etcd goes on sending events.
  if (is_etcd()) return;
  ask("root", "Auth/UserRevokeRole", "name: 'ann' role: 'dev'");
  const std::string cancelled = stream->next();
  EXPECT_NE(cancelled.find(kRefused), std::string::npos) << cancelled;
}

// Each operation stands where it is checked and not carried out.
TEST_P(RightsTest, RightsAreThoseOfAPlainModel) {
  enable();
  Random random(815);
  for (int round = 0; round < 12; ++round) {
    const RightsModel model(random);
    ask("root", "KV/DeleteRange", "key: '\\000' range_end: '\\000'");
    for (const auto& [name, permissions] : model.roles) {
      ask("root", "Auth/RoleDelete", "role: '" + name + "'");
      ask("root", "Auth/RoleAdd", "name: '" + name + "'");
      ask("root", "Auth/UserGrantRole", "user: 'ann' role: '" + name + "'");
      for (const RightsModel::Permission& permission : permissions) {
        etcdserverpb::AuthRoleGrantPermissionRequest request;
        request.set_name(name);
        request.mutable_perm()->set_key(permission.key);
        request.mutable_perm()->set_range_end(permission.range_end);
        request.mutable_perm()->set_permtype(permission.type);
        EXPECT_EQ(ask("root", "Auth/RoleGrantPermission", test::message_text(request)), "ok");
      }
    }
    for (const char* role : {"first", "second"}) {
      if (!model.roles.contains(role)) {
        ask("root", "Auth/RoleDelete", "role: '" + std::string(role) + "'");
      }
    }
    std::map<std::string, std::int64_t> lease_of;  // a key has one lease
    RightsModel on_server = model;
    on_server.leases.clear();
    for (const auto& [lease, keys] : model.leases) {
      ask("root", "Lease/LeaseGrant", "TTL: 600 ID: " + std::to_string(lease));
      for (const std::string& key : keys) lease_of[key] = lease;
    }
    for (const auto& [key, lease] : lease_of) {
      on_server.leases[lease].insert(key);
      EXPECT_EQ(ask("root", "KV/Put", "key: '" + key + "' lease: " + std::to_string(lease)), "ok");
    }
    for (int i = 0; i < 50; ++i) {
      etcdserverpb::TxnRequest txn;
      *txn.add_failure() = RightsModel::some_operation(random, 2);
      const std::string answer = ask("ann", "KV/Txn", test::message_text(txn));
      if (answer.find("duplicate key") != std::string::npos) continue;
      EXPECT_EQ(answer, on_server.allows(txn) ? "ok succeeded: true" : kDenied)
          << test::message_text(txn);
    }
  }
}

}  // namespace conclave::test
