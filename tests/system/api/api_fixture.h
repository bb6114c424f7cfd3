#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <gtest/gtest.h>

#include "tests/system/api/peer.h"
#include "tests/system/api/render.h"

namespace conclave::test {

// One test case, which runs against conclaved and every etcd; all must give the same answers. All
// cases of the program share the servers. Each case begins without keys and leases, and its
// revisions are counted from there: the first change is revision 1.
//
// Requests are written in protobuf's text form, with $3 for revision 3 of the case. Answers are
// compared in the form that Renderer writes.
class ApiTest : public ::testing::TestWithParam<ServerKind> {
 protected:
  void SetUp() override;

  std::string range(std::string_view request);
  std::string put(std::string_view request);
  std::string del(std::string_view request);
  std::string txn(std::string_view request);
  std::string compact(std::string_view request);
  std::string grant(std::string_view request);
  std::string revoke(std::string_view request);
  std::string keep_alive(std::string_view request);
  std::string time_to_live(std::string_view request);
  std::string leases();
  std::string alarm(std::string_view request);
  std::string hash_kv(std::string_view request);

  static bool is_etcd() { return GetParam() != ServerKind::conclaved; }

  // The expected text where etcd 3.4 differs from the current etcd, which conclaved follows. `why`
  // is only for the reader.
  static std::string by_version(std::string_view current, std::string_view etcd_3_4,
                                std::string_view why);
  // The same where conclaved intentionally differs from every etcd.
  static std::string by_server(std::string_view conclaved, std::string_view etcd,
                               std::string_view why);

  // Uses a new server, for cases that need one without history.
  void use_fresh_server(std::vector<std::string> flags = {});

  ServerProcess& server() { return own_ ? *own_ : *shared_; }
  Calls& calls() { return *calls_; }
  std::int64_t base() const { return base_; }

  template <class Request>
  Request parse(std::string_view text) const {
    Request request;
    parse_into(text, request);
    return request;
  }

  // A separate watch stream for the case, so that watch ids begin at 0.
  class Watch {
   public:
    Watch(const ApiTest& test, const std::shared_ptr<grpc::Channel>& channel,
          const std::string& token)
        : test_(test), call_(channel, token) {}
    // Sends a WatchRequest.
    void send(std::string_view request);
    // Sends create_request{…} and returns the first answer.
    std::string create(std::string_view request);
    std::string next();
    // The answer to a progress request, if no other response is under way.
    std::string progress();
    grpc::Status cancel() { return call_.cancel(); }

   private:
    const ApiTest& test_;
    WatchCall call_;
  };
  std::unique_ptr<Watch> watch(const std::string& token = "");

 private:
  template <class Request, class Response>
  std::string answer(std::string_view text);
  void parse_into(std::string_view text, google::protobuf::Message& request) const;

  ServerProcess* shared_ = nullptr;
  std::unique_ptr<ServerProcess> own_;
  std::unique_ptr<Calls> calls_;
  std::int64_t base_ = 0;
};

// Runs the cases of the fixture `Suite`, which must derive from ApiTest, against every server.
#define CONCLAVE_ON_EVERY_SERVER(Suite)                                               \
  INSTANTIATE_TEST_SUITE_P(Servers, Suite,                                            \
                           ::testing::Values(::conclave::test::ServerKind::conclaved, \
                                             ::conclave::test::ServerKind::etcd_3_7,  \
                                             ::conclave::test::ServerKind::etcd_3_4), \
                           [](const auto& info) { return std::string(name_of(info.param)); })

// The same for a fixture without members of its own.
#define CONCLAVE_API_SUITE(Suite)                    \
  class Suite : public ::conclave::test::ApiTest {}; \
  CONCLAVE_ON_EVERY_SERVER(Suite)
// NOLINTEND(bugprone-macro-parentheses)

}  // namespace conclave::test
