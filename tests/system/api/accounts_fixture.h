#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>
#include <google/protobuf/text_format.h>

#include "conclave/api/auth.pb.h"
#include "conclave/api/wire_names.h"

#include "tests/support/message_text.h"
#include "tests/system/api/api_fixture.h"

namespace conclave::test {

// A server of its own for each case, with users on it. etcd 3.4, which asks nobody for many calls,
// is left out.
class AccountsTest : public ApiTest {
 protected:
  void SetUp() override {
    ApiTest::SetUp();
    if (IsSkipped()) return;
    if (GetParam() == ServerKind::etcd_3_4) GTEST_SKIP() << "etcd 3.4 has other rules";
    use_fresh_server({"--bcrypt-cost=4"});
  }

  // Calls any method, such as "KV/Range", as a user who has logged in, or as nobody (""). Returns
  // the refusal, or "ok" and the response without its header.
  std::string ask(const std::string& user, const std::string& method, const std::string& request) {
    const std::string name = "etcdserverpb." + method;
    const auto* found =
        api::find_method("etcdserverpb." + std::string(method).replace(method.find('/'), 1, "."));
    if (found == nullptr) return "there is no method " + method;
    const auto message = make(found->input_type());
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(request, message.get())) << request;
    const std::string bytes = message->SerializeAsString();
    std::string reply;
    const bool is_stream = found->client_streaming();
    const grpc::Status status =
        is_stream ? stream_raw(server().channel(), "/" + name, bytes, token(user))
                  : call_raw(server().channel(), "/" + name, bytes, &reply, token(user));
    if (!status.ok()) return Renderer()(status);
    const auto response = make(found->output_type());
    EXPECT_TRUE(response->ParseFromString(reply));
    const auto* header = found->output_type()->FindFieldByName("header");
    if (header != nullptr) response->GetReflection()->ClearField(response.get(), header);
    const std::string text = test::message_text(*response);
    return text.empty() ? "ok" : "ok " + text;
  }

  std::string log_in(const std::string& user, const std::string& password) {
    std::string reply;
    etcdserverpb::AuthenticateRequest request;
    request.set_name(user);
    request.set_password(password);
    const grpc::Status status = call_raw(server().channel(), "/etcdserverpb.Auth/Authenticate",
                                         request.SerializeAsString(), &reply);
    if (!status.ok()) return Renderer()(status);
    etcdserverpb::AuthenticateResponse response;
    EXPECT_TRUE(response.ParseFromString(reply) && !response.token().empty());
    tokens_[user] = response.token();
    return "ok";
  }
  std::string token(const std::string& user) const {
    const auto found = tokens_.find(user);
    return found == tokens_.end() ? "" : found->second;
  }

  // Root, and ann, who has the role dev without permissions.
  void enable() {
    for (const auto& [method, request] :
         {std::pair("UserAdd", "name: 'root' password: 'r'"),
          std::pair("UserGrantRole", "user: 'root' role: 'root'"),
          std::pair("UserAdd", "name: 'ann' password: 'a'"), std::pair("RoleAdd", "name: 'dev'"),
          std::pair("UserGrantRole", "user: 'ann' role: 'dev'"), std::pair("AuthEnable", "")}) {
      EXPECT_EQ(ask("", std::string("Auth/") + method, request), "ok") << method;
    }
    EXPECT_EQ(log_in("root", "r"), "ok");
    EXPECT_EQ(log_in("ann", "a"), "ok");
  }
  // `permission` as in "key: 'a' range_end: 'c' permType: READWRITE".
  void permit(const std::string& permission) {
    const std::string request = "name: 'dev' perm { " + permission + " }";
    EXPECT_EQ(ask("root", "Auth/RoleGrantPermission", request), "ok") << permission;
  }

  std::map<std::string, std::string> tokens_;

 private:
  static std::unique_ptr<google::protobuf::Message> make(const google::protobuf::Descriptor* type) {
    auto* factory = google::protobuf::MessageFactory::generated_factory();
    return std::unique_ptr<google::protobuf::Message>(factory->GetPrototype(type)->New());
  }
};

constexpr const char* kNobody = "INVALID_ARGUMENT etcdserver: user name is empty";
constexpr const char* kDenied = "PERMISSION_DENIED etcdserver: permission denied";
constexpr const char* kInvalidToken = "UNAUTHENTICATED etcdserver: invalid auth token";

}  // namespace conclave::test
