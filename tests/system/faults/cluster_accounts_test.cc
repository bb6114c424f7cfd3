// Rights in a cluster whose leader changes and whose members restart.

#include <atomic>
#include <chrono>
#include <string>
#include <thread>

#include <gtest/gtest.h>

#include "conclave/api/auth.pb.h"

#include "tests/support/conclave_cluster.h"

namespace conclave::test {
namespace {

using namespace std::chrono_literals;
using namespace etcdserverpb;  // NOLINT: the requests of this package

// Ann may write "a…" only. She writes on and on, and counts what she should not see.
class Ann {
 public:
  explicit Ann(const std::vector<std::string>& endpoints)
      : client_(*Client::connect({.endpoints = endpoints, .user = "ann", .password = "a"})),
        thread_([this](const std::stop_token& stop) {
          while (!stop.stop_requested()) {
            write("a", true);
            write("b", false);
          }
        }) {}

  bool writes_on() {
    const int before = done_;
    return wait_until([&] { return done_ > before + 5; });
  }
  int wrong() const { return wrong_; }

 private:
  void write(const std::string& key, bool allowed) {
    const auto put = client_.put(key, "x", {.timeout = 5s});
    const bool is_denied = !put && put.error().code == Errc::permission_denied;
    if (put.has_value() && allowed) ++done_;
    if ((put && !allowed) || (is_denied && allowed)) {
      ++wrong_;
      ADD_FAILURE() << key << ": " << (put ? "written" : put.error().message);
    }
  }

  Client client_;
  std::atomic<int> done_ = 0;
  std::atomic<int> wrong_ = 0;
  std::jthread thread_;
};

class ClusterAccountsTest : public ::testing::Test {
 protected:
  ClusterAccountsTest() {
    cluster_.add_flags({"--bcrypt-cost", "4"});
    for (std::size_t i = 0; i < cluster_.size(); ++i) cluster_.start(i);
    CONCLAVE_CHECK(cluster_.wait_until_ready(), cluster_.recent_output());
  }
  template <class Response, class Request>
  void change(const char* method, const Request& request) {
    const auto done = cluster_.ask<Response>(
        0, (std::string("/etcdserverpb.Auth/") + method).c_str(), request, 5s);
    ASSERT_TRUE(done) << method << ": " << done.error().message;
  }
  void add_user(const std::string& name, const std::string& password, const std::string& role) {
    AuthUserAddRequest user;
    user.set_name(name);
    user.set_password(password);
    change<AuthUserAddResponse>("UserAdd", user);
    AuthRoleAddRequest added;
    added.set_name(role);
    change<AuthRoleAddResponse>("RoleAdd", added);
    AuthUserGrantRoleRequest grant;
    grant.set_user(name);
    grant.set_role(role);
    change<AuthUserGrantRoleResponse>("UserGrantRole", grant);
  }

  ConclaveCluster cluster_{3, {50, 500}, nullptr, ConclaveCluster::Start::later};
};

TEST_F(ClusterAccountsTest, RightsHoldWhileLeadersChangeAndMembersRestart) {
  add_user("root", "r", "root");
  add_user("ann", "a", "dev");
  AuthRoleGrantPermissionRequest permission;
  permission.set_name("dev");
  permission.mutable_perm()->set_key("a");
  permission.mutable_perm()->set_permtype(authpb::Permission::READWRITE);
  change<AuthRoleGrantPermissionResponse>("RoleGrantPermission", permission);
  change<AuthEnableResponse>("AuthEnable", AuthEnableRequest());
  cluster_.ask_as("root", "r");
  Ann ann(cluster_.endpoints());
  ASSERT_TRUE(ann.writes_on());
  for (int round = 0; round < 3; ++round) {
    const std::size_t leader = cluster_.wait_for_leader();
    cluster_.kill(leader);
    ASSERT_TRUE(ann.writes_on()) << cluster_.recent_output();
    cluster_.start(leader);
    ASSERT_TRUE(cluster_.wait_until_ready()) << cluster_.recent_output();
  }
  ASSERT_TRUE(cluster_.make_leader(cluster_.wait_for_follower()));
  ASSERT_TRUE(ann.writes_on());
  // Nobody gets in without a name, at any member.
  auto nobody = Client::connect({.endpoints = {cluster_.endpoint(1)}});
  for (const std::string& endpoint : cluster_.endpoints()) {
    RangeRequest request;
    request.set_key("a");
    request.set_serializable(true);
    const auto reply = RawClient(*nobody).call_at(endpoint, "/etcdserverpb.KV/Range",
                                                  request.SerializeAsString(), CallKind::read);
    EXPECT_TRUE(!reply && reply.error().code == Errc::permission_denied) << endpoint;
  }
  EXPECT_EQ(ann.wrong(), 0);
}

}  // namespace
}  // namespace conclave::test
