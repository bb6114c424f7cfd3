// Clients that would wear the server out: each is cut off, and counted.

#include <mutex>

#include <arpa/inet.h>
#include <gmock/gmock.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "conclave/front/connections/cut_log.h"
#include "conclave/front/connections/rate_limit.h"

#include "tests/unit/front/front_fixture.h"
#include "tests/unit/front/raw_client.h"
#include "tests/unit/front/session_fixture.h"

namespace conclave::front {
namespace {

class ProtectionsTest : public FrontTest {
 protected:
  void SetUp() override {}

  RawClient client() { return RawClient(front_->urls().front()); }
  std::string cuts(const std::string& reason) {
    const RawClient asker = client();
    asker.send("GET /metrics HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n");
    const std::string text = asker.read_to_the_end();
    const std::string name = "conclave_connections_cut_total{reason=\"" + reason + "\"} ";
    const std::size_t at = text.find(name);
    if (at == std::string::npos) return "not there: " + text;
    return text.substr(at + name.size(), text.find('\n', at) - at - name.size());
  }
};

TEST(RateLimitTest, ABurstIsAllowedAndThenSoManyASecond) {
  Time now = Time() + std::chrono::hours(1);
  RateLimit limit(10, 100, now);
  int allowed = 0;
  while (limit.allows(now)) ++allowed;
  EXPECT_EQ(allowed, 100);
  allowed = 0;
  for (int i = 0; i < 1000; ++i) {
    now += std::chrono::milliseconds(100);
    if (limit.allows(now)) ++allowed;
  }
  EXPECT_NEAR(allowed, 1000, 15);
}

TEST_F(ProtectionsTest, MoreConnectionsThanAllowedAreClosed) {
  listen({.max_connections = 2});
  const RawClient first = client();
  const RawClient second = client();
  for (const RawClient* each : {&first, &second}) {
    each->send("GET /livez HTTP/1.1\r\nHost: h\r\n\r\n");
    EXPECT_NE(each->read_until("ok\n").find("200"), std::string::npos);
  }
  EXPECT_EQ(client().read_to_the_end(), "");
  second.send("GET /metrics HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n");
  EXPECT_NE(second.read_to_the_end().find("reason=\"too_many\"} 1\n"), std::string::npos);
}

TEST_F(ProtectionsTest, AHeadThatDoesNotEndEndsTheConnection) {
  listen({.header_timeout = std::chrono::milliseconds(100)});
  const std::string hello = std::string(kPreface) + Frame{settings}.encoded();
  for (const std::string& begin :
       {std::string(), std::string("PR"), std::string("GET / HTTP/1.1\r\nHost: "),
        hello + Frame{headers, none, 1, call_head()}.encoded()}) {
    const RawClient slow = client();
    if (!begin.empty()) slow.send(begin);
    slow.read_to_the_end();
  }
  EXPECT_EQ(cuts("slow_head"), "4");
}

TEST_F(ProtectionsTest, AFloodOfResetsEndsTheConnection) {
  listen({.max_resets_per_second = 10});
  const RawClient flood = client();
  std::string bytes = std::string(kPreface) + Frame{settings}.encoded();
  for (std::uint32_t stream = 1; stream < 400; stream += 2) {
    bytes += concatenated({{headers, end_headers | end_stream, stream, call_head()},
                           {rst_stream, none, stream, big_endian(8)}});
  }
  flood.send(bytes);
  EXPECT_TRUE(flood.read_until("too_many_resets").ends_with("too_many_resets"));
  EXPECT_EQ(cuts("too_many_resets"), "1");
}

TEST_F(ProtectionsTest, AFloodOfResetsOfUnopenedRequestsEndsTheConnection) {
  listen({.max_resets_per_second = 10});
  const RawClient flood = client();
  std::string bytes = std::string(kPreface) + Frame{settings}.encoded();
  for (int i = 0; i < 200; ++i) bytes += Frame{rst_stream, none, 1, big_endian(8)}.encoded();
  flood.send(bytes);
  EXPECT_TRUE(flood.read_until("too_many_resets").ends_with("too_many_resets"));
  EXPECT_EQ(cuts("too_many_resets"), "1");
  EXPECT_EQ(cuts("protocol_error"), "0");
}

TEST_F(ProtectionsTest, TheLogSaysWhyTheServerClosedAConnection) {
  std::mutex mutex;
  std::vector<std::string> lines;
  listen({.hooks = {.on_shortage = [&](const std::string& line) {
            const std::lock_guard lock(mutex);
            lines.push_back(line);
          }}});
  const std::string hello = std::string(kPreface) + Frame{settings}.encoded();
  for (const std::string& bytes :
       {hello + Frame{data, none, 0, "x"}.encoded(),
        std::string("PRI * HTTP/3.0\r\n\r\nSM\r\n\r\n"), std::string("\x01\r\n\r\n"),
        hello + concatenated(std::vector<Frame>(5, {ping, none, 0, "12345678"})),
        std::string("GET /livez HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n"),
        hello + Frame{goaway, none, 0, big_endian(0) + big_endian(0)}.encoded()}) {
    const RawClient each = client();
    each.send(bytes);
    each.read_to_the_end();
  }
  client().send(hello);
  EXPECT_EQ(cuts("protocol_error"), "3");
  front_.reset();
  using ::testing::HasSubstr;
  EXPECT_THAT(lines, ::testing::ElementsAre(HasSubstr("PROTOCOL_ERROR: DATA"), HasSubstr("magic"),
                                            HasSubstr("status 400"), HasSubstr("pings")));
  EXPECT_THAT(lines, ::testing::Each(HasSubstr("closed the connection of 127.0.0.1:")));
}

TEST(CutLogTest, EachKindOfReasonHasALimitOfItsOwn) {
  int lines = 0;
  CutLog log([&](const std::string&) { ++lines; });
  const Time now = Time() + std::chrono::hours(1);
  for (int i = 0; i < 100; ++i) log.write(Cut::protocol, now, "a:1", "why");
  EXPECT_EQ(lines, 5);
  log.write(Cut::memory, now, "a:1", "why");
  EXPECT_EQ(lines, 6);
  for (int i = 0; i < 100; ++i) {
    log.write(Cut::protocol, now + std::chrono::seconds(61), "a:1", "why");
  }
  EXPECT_EQ(lines, 7);
}

TEST_F(ProtectionsTest, AFloodOfPingsEndsTheConnection) {
  listen({});
  const RawClient flood = client();
  std::string bytes = std::string(kPreface) + Frame{settings}.encoded();
  for (int i = 0; i < 5; ++i) bytes += Frame{ping, none, 0, "12345678"}.encoded();
  flood.send(bytes);
  EXPECT_NE(flood.read_to_the_end().find("too_many_pings"), std::string::npos);
  EXPECT_EQ(cuts("too_many_pings"), "1");
}

TEST_F(ProtectionsTest, HeadersHaveALimitInBothVersions) {
  listen({.max_header_bytes = 2000});
  const RawClient http1 = client();
  http1.send("GET / HTTP/1.1\r\nHost: h\r\nX: " + std::string(3000, 'x') + "\r\n\r\n");
  EXPECT_TRUE(http1.read_to_the_end().starts_with("HTTP/1.1 431 "));
  const auto context = FrontTest::context();
  context->AddMetadata("x", std::string(3000, 'x'));
  etcdserverpb::RangeResponse response;
  const grpc::Status status =
      etcdserverpb::KV::NewStub(channel_)->Range(context.get(), {}, &response);
  EXPECT_EQ(status.error_code(), grpc::StatusCode::RESOURCE_EXHAUSTED) << status.error_message();
}

}  // namespace
}  // namespace conclave::front
