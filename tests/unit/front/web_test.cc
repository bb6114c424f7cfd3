// What a port answers to clients without gRPC. tests/system/server/http_test.cc has the calls themselves.

#include "tests/unit/front/front_fixture.h"
#include "tests/unit/front/raw_client.h"

namespace conclave::front {
namespace {

class WebTest : public FrontTest {
 protected:
  void SetUp() override {}

  // The whole answer; `fields` end with an end of line each.
  static std::string ask(const Url& url, const std::string& line, const std::string& fields = "",
                         const std::string& host = "here:1") {
    const RawClient client(url);
    client.send(line + " HTTP/1.1\r\nHost: " + host + "\r\nConnection: close\r\n" + fields +
                "\r\n");
    return client.read_to_the_end();
  }
  std::string ask(const std::string& line, const std::string& fields = "",
                  const std::string& host = "here:1") {
    return ask(front_->urls().front(), line, fields, host);
  }
  static std::string post(const std::string& body) {
    return "Content-Length: " + std::to_string(body.size()) + "\r\n\r\n" + body;
  }
  static std::string status(const std::string& answer) { return answer.substr(9, 3); }
};

TEST_F(WebTest, EachKindOfPortServesItsOwn) {
  const Url any{"http", "127.0.0.1", 0};
  listen({.http_urls = {any}, .metrics_urls = {any}});
  const Url grpc = front_->urls().front();
  const Url http = front_->http_urls().front();
  const Url metrics = front_->metrics_urls().front();
  EXPECT_EQ(status(ask(grpc, "GET /livez")), "415");
  EXPECT_EQ(status(ask(http, "GET /livez")), "200");
  EXPECT_EQ(status(ask(metrics, "GET /livez")), "200");
  EXPECT_EQ(status(ask(http, "POST /v3/kv/range", post("{}"))), "200");
  EXPECT_EQ(status(ask(metrics, "POST /v3/kv/range", post("{}"))), "404");
  etcdserverpb::RangeResponse response;
  EXPECT_TRUE(etcdserverpb::KV::NewStub(channel_)->Range(context().get(), {}, &response).ok());
}

// As nc does.
TEST_F(WebTest, AClientMayCloseItsSideAfterTheRequest) {
  listen({});
  const RawClient client(front_->urls().front());
  client.send("POST /v3/kv/range HTTP/1.1\r\nHost: h\r\n" + post("{}"));
  client.end_input();
  EXPECT_EQ(status(client.read_to_the_end()), "200");
}

TEST_F(WebTest, OnlyNamedOriginsMayRead) {
  listen({.access = {.origins = {"http://a", "http://b"}}});
  const std::string allowed = "access-control-allow-origin: ";
  EXPECT_NE(ask("GET /livez", "Origin: http://b\r\n").find(allowed + "http://b\r\n"),
            std::string::npos);
  EXPECT_EQ(ask("GET /livez", "Origin: http://c\r\n").find(allowed), std::string::npos);
  EXPECT_EQ(ask("GET /livez").find(allowed), std::string::npos);
}

// A form, or a fetch that does not want the answer, is sent without asking the server first.
TEST_F(WebTest, OtherOriginsCannotWriteEither) {
  listen({.access = {.origins = {"http://Good:80/", "https://safe:8443"}}});
  const std::string grpc = "Content-Type: application/grpc\r\n" + post(std::string(5, '\0'));
  for (const char* origin : {"http://evil", "null", "https://good", "http://good:81",
                             "https://safe", "http://good.evil", "http://here:1"}) {
    const std::string from = "Origin: " + std::string(origin) + "\r\n";
    EXPECT_EQ(status(ask("POST /v3/kv/put", from + post("{}"))), "403") << origin;
    EXPECT_EQ(status(ask("POST /etcdserverpb.KV/Put", from + grpc)), "403") << origin;
    EXPECT_EQ(status(ask("OPTIONS /v3/kv/put", from)), "403") << origin;
  }
  EXPECT_EQ(handler_.last_caller(), "") << "no call has reached the node";
  for (const char* from : {"", "Origin: http://good\r\n", "Origin: https://safe:8443\r\n"}) {
    EXPECT_EQ(status(ask("POST /v3/kv/put", from + post("{}"))), "200") << from;
  }
}

TEST_F(WebTest, OnlyClientsOfGrpcMayUseAnyHost) {
  listen({.access = {.hosts = {"store"}}});
  const std::string grpc = "Content-Type: application/grpc\r\n" + post(std::string(5, '\0'));
  EXPECT_EQ(status(ask("POST /etcdserverpb.KV/Put", grpc, "evil")), "421");
  EXPECT_EQ(handler_.last_caller(), "");
  EXPECT_EQ(status(ask("POST /etcdserverpb.KV/Put", grpc, "Store:1")), "200");
  etcdserverpb::RangeResponse response;
  const auto kv = etcdserverpb::KV::NewStub(channel_);
  EXPECT_TRUE(kv->Range(context().get(), {}, &response).ok());
  const auto relayed = context();  // as a page's request would come through a proxy
  relayed->AddMetadata("origin", "http://evil");
  EXPECT_FALSE(kv->Range(relayed.get(), {}, &response).ok());
}

// Else a page could turn its own name on this server, and use it through its reader's browser.
TEST_F(WebTest, OnlyNamedHostsAreServed) {
  listen({.access = {.hosts = {"store", "[::1]"}}});
  for (const char* host : {"store", "store:2379", "[::1]", "[::1]:2379"}) {
    EXPECT_EQ(status(ask("GET /livez", "", host)), "200") << host;
  }
  for (const char* host : {"evil", "store.evil:2379", "127.0.0.1"}) {
    EXPECT_EQ(status(ask("GET /livez", "", host)), "421") << host;
  }
}

TEST_F(WebTest, TheApiInJsonCanBeLeftOut) {
  listen({.access = {.has_api = false}});
  EXPECT_EQ(status(ask("POST /v3/kv/range", post("{}"))), "404");
  EXPECT_EQ(status(ask("GET /version")), "200");
}

TEST_F(WebTest, RefusalsAreToldInJson) {
  listen({});
  handler_.refuse_with(api::Refusal::no_leader);
  const std::string answer = ask("POST /v3/kv/put", post("{}"));
  EXPECT_EQ(status(answer), "503");
  EXPECT_TRUE(answer.ends_with(R"("code":14,"message":"etcdserver: no leader"})")) << answer;
  EXPECT_EQ(status(ask("GET /health")), "503");
  EXPECT_EQ(status(ask("POST /v3/lock/unlock", post("{}"))), "503");
}

TEST_F(WebTest, AWatchInJsonEndsWithTheServer) {
  listen({});
  const RawClient client(front_->urls().front());
  client.send("POST /v3/watch HTTP/1.1\r\nHost: h\r\n" + post(R"({"create_request":{}})"));
  const auto watch = handler_.wait_for_watch();
  ASSERT_TRUE(watch);
  EXPECT_TRUE(watch->notes->wait([&] { return watch->notes->created.size() == 1; }));
  front_->shutdown(std::chrono::seconds(5));
  const std::string answer = client.read_to_the_end();
  EXPECT_EQ(status(answer), "503");
  EXPECT_NE(answer.find("etcdserver: server stopped"), std::string::npos) << answer;
}

TEST_F(WebTest, AWatchInJsonEndsWithItsClient) {
  listen({});
  std::optional<test::PretendHandler::OpenedWatch> watch;
  {
    const RawClient client(front_->urls().front());
    client.send("POST /v3/watch HTTP/1.1\r\nHost: h\r\n" + post(R"({"create_request":{}})"));
    watch = handler_.wait_for_watch();
    ASSERT_TRUE(watch);
  }
  EXPECT_TRUE(watch->notes->wait([&] { return watch->notes->destroyed; }));
}

}  // namespace
}  // namespace conclave::front
