// What a session of HTTP/1.1 makes of a client's bytes (sections of RFC 9112).

#include "conclave/front/http/http1_session.h"

#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace conclave::front {
namespace {

// Records a request, and answers what the test says.
class Asked final : public Exchange {
 public:
  using Exchange::consume;
  using Exchange::finish;
  using Exchange::respond;
  using Exchange::respond_and_finish;
  using Exchange::send;

  explicit Asked(const Fields& head)
      : line(std::string(head.find(":method")) + " " + std::string(head.find(":path"))),
        authority(head.find(":authority")),
        type(head.find("content-type")) {}

  void on_begin() override {}
  void on_body(std::string_view bytes) override {
    body += bytes;
    if (consumes) consume(bytes.size());
  }
  void on_end() override { has_ended = true; }
  void on_drained() override { ++drained; }
  void on_close() override { is_closed = true; }

  void answer(const std::string& text) {
    respond({{":status", "200"}, {"content-type", "text/plain"}});
    send(text);
    finish({});
  }

  const std::string line;
  const std::string authority;
  const std::string type;
  std::string body;
  bool consumes = true;
  bool has_ended = false;
  int drained = 0;
  bool is_closed = false;
};

class Http1SessionTest : public ::testing::Test, public Session::Host {
 protected:
  std::shared_ptr<Exchange> open(const Fields& head) override {
    requests_.push_back(std::make_shared<Asked>(head));
    return requests_.back();
  }
  void output_is_due() override {}
  void on_reset() override { ++resets_; }
  void on_ping() override {}
  void on_pong() override { ++pongs_; }

  std::string written(std::size_t bytes_max = 1 << 20) {
    std::string out;
    session_.write(out, bytes_max);
    return out;
  }

  std::vector<std::shared_ptr<Asked>> requests_;
  int resets_ = 0;
  int pongs_ = 0;
  Http1Session session_{{.header_bytes_max = 1000, .ahead_bytes_max = 1000}, *this};
};

const std::string kGet = "GET /path?a=b HTTP/1.1\r\nHost: here:1\r\n\r\n";
const std::string kPost =
    "POST /p HTTP/1.1\r\nHost: h\r\nContent-Type: a/b\r\nContent-Length: 4\r\n\r\nbody";
const std::string kAnswer =
    "HTTP/1.1 200 OK\r\ncontent-type: text/plain\r\ncontent-length: 2\r\n\r\nhi";

TEST_F(Http1SessionTest, ARequestArrivesInAnyPieces) {
  for (std::size_t piece = 1; piece <= kPost.size(); piece += 5) {
    requests_.clear();
    for (std::size_t at = 0; at < kPost.size(); at += piece) {
      ASSERT_TRUE(session_.receive(std::string_view(kPost).substr(at, piece)));
    }
    ASSERT_EQ(requests_.size(), 1U);
    Asked& request = *requests_[0];
    EXPECT_EQ(request.line + request.authority + request.type + request.body, "POST /pha/bbody");
    EXPECT_TRUE(request.has_ended);
    request.answer("hi");
    EXPECT_EQ(written(), kAnswer);
    EXPECT_TRUE(request.is_closed);
    EXPECT_EQ(request.drained, 1);
  }
  EXPECT_FALSE(session_.is_over());
}

TEST_F(Http1SessionTest, LinesOfChunksAndTrailersAreLimitedLikeTheHead) {
  for (const std::string begin : {"1;name=", "0", "1\r\na\r\n0\r\nname: "}) {
    Http1Session session({.header_bytes_max = 1000}, *this);
    session.receive("POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n" + begin);
    session.receive(std::string(900, '0'));
    EXPECT_FALSE(requests_.back()->is_closed) << begin;
    session.receive(std::string(200, '0'));
    std::string out;
    session.write(out, 1 << 20);
    EXPECT_TRUE(out.starts_with("HTTP/1.1 431 ")) << begin << out;
    EXPECT_TRUE(out.ends_with("1000 bytes (--max-header-bytes)")) << out;
    EXPECT_TRUE(requests_.back()->is_closed && !requests_.back()->has_ended) << begin;
  }
}

// Section 9.3.2: answers come in the order of the requests.
TEST_F(Http1SessionTest, RequestsSentAheadWaitForTheirTurn) {
  ASSERT_TRUE(session_.receive(kGet + kPost + kGet));
  ASSERT_EQ(requests_.size(), 1U);
  EXPECT_EQ(requests_[0]->line, "GET /path?a=b");
  for (std::size_t i = 0; i < 3; ++i) {
    ASSERT_EQ(requests_.size(), i + 1);
    requests_[i]->answer("hi");
    EXPECT_EQ(written(), kAnswer);
  }
}

TEST_F(Http1SessionTest, ARestLosesNothing) {
  session_.rest();
  ASSERT_TRUE(session_.receive(kGet + kPost));
  session_.rest();
  for (std::size_t i = 0; i < 2; ++i) {
    ASSERT_EQ(requests_.size(), i + 1);
    requests_[i]->answer("hi");
    EXPECT_EQ(written(), kAnswer);
    session_.rest();
  }
  ASSERT_TRUE(session_.receive(kGet));
  EXPECT_EQ(requests_.size(), 3U);
}

// Section 7.1.
TEST_F(Http1SessionTest, ChunksAreTakenAndGiven) {
  ASSERT_TRUE(
      session_.receive("POST / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n"
                       "3\r\nabc\r\n2;x=y\r\nde\r\n0\r\n\r\n"));
  EXPECT_EQ(requests_.at(0)->body, "abcde");
  EXPECT_TRUE(requests_[0]->has_ended);
  requests_[0]->respond({{":status", "200"}});
  requests_[0]->send("first");
  EXPECT_EQ(written(), "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n5\r\nfirst\r\n");
  EXPECT_EQ(written(), "");
  requests_[0]->send(std::string(20, 'x'));
  requests_[0]->finish({{"status", "fine"}});
  EXPECT_EQ(written(), "14\r\n" + std::string(20, 'x') + "\r\n0\r\nstatus: fine\r\n\r\n");
  EXPECT_FALSE(session_.is_over());
}

TEST_F(Http1SessionTest, OneWriteIsBounded) {
  ASSERT_TRUE(session_.receive(kGet));
  requests_.at(0)->answer(std::string(100'000, 'x'));
  std::size_t total = 0;
  for (std::string part = written(1000); !part.empty(); part = written(1000)) {
    EXPECT_LE(part.size(), 1000U);
    total += part.size();
  }
  EXPECT_GT(total, 100'000U);
  EXPECT_TRUE(requests_[0]->is_closed);
}

// Section 9.6.
TEST_F(Http1SessionTest, TheResponseToHeadClaimsNoLength) {
  ASSERT_TRUE(session_.receive("HEAD / HTTP/1.1\r\nHost: h\r\n\r\n" + kGet));
  requests_.at(0)->answer("");
  EXPECT_EQ(written(), "HTTP/1.1 200 OK\r\ncontent-type: text/plain\r\n\r\n");
  requests_.at(1)->answer("");
  EXPECT_TRUE(written().contains("content-length: 0\r\n"));
}

TEST_F(Http1SessionTest, TheClientMayAskForTheEnd) {
  ASSERT_TRUE(session_.receive("GET / HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n" + kGet));
  requests_.at(0)->answer("hi");
  EXPECT_NE(written().find("connection: close\r\n"), std::string::npos);
  EXPECT_TRUE(session_.is_over());
  EXPECT_EQ(requests_.size(), 1U);
}

TEST_F(Http1SessionTest, AClientOfTheFormerVersionGetsNoChunks) {
  ASSERT_TRUE(session_.receive("GET / HTTP/1.0\r\n\r\n"));
  requests_.at(0)->respond({{":status", "200"}});
  requests_[0]->send("a");
  EXPECT_EQ(written(), "HTTP/1.1 200 OK\r\nconnection: close\r\n\r\na");
  requests_[0]->send("b");
  requests_[0]->finish({});
  EXPECT_EQ(written(), "b");
  EXPECT_TRUE(session_.is_over());
}

// What is left of its request would be taken for the next one.
TEST_F(Http1SessionTest, AnAnswerBeforeTheEndOfTheRequestIsTheLast) {
  ASSERT_TRUE(session_.receive(kPost.substr(0, kPost.size() - 1)));
  requests_.at(0)->answer("hi");
  EXPECT_NE(written().find("connection: close\r\n"), std::string::npos);
  EXPECT_TRUE(session_.is_over());
}

TEST_F(Http1SessionTest, MalformedRequestsAreRefused) {
  const std::string field(2000, 'x');
  for (const auto& [text, status] : {
           std::pair<std::string, const char*>("GET / HTTP/1.1\r\n\r\n", "400"),  // no host
           {"GET / HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n", "400"},
           {"GET / HTTP/1.1\r\nHost : a\r\n\r\n", "400"},
           {"GET / HTTP/1.1\r\nHost: a\r\n x: folded\x01\r\n\r\n", "400"},
           {"\x16\x03\x01\x02\x00\x01", "400"},  // TLS
           {"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\nContent-Length: 4\r\n\r\n", "400"},
           {"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\nTransfer-Encoding: chunked\r\n\r\n",
            "400"},
           {"POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n", "400"},
           {"GET / HTTP/1.1\r\nHost: a\r\nX: " + field + "\r\n\r\n", "431"},
       }) {
    Http1Session session({.header_bytes_max = 1000}, *this);
    ASSERT_TRUE(session.receive(text));
    std::string out;
    session.write(out, 10'000);
    EXPECT_TRUE(out.starts_with(std::string("HTTP/1.1 ") + status + " ")) << text << "\n" << out;
    EXPECT_TRUE(session.is_over()) << text;
  }
  for (const auto& request : requests_) EXPECT_TRUE(request->is_closed && !request->has_ended);
}

// Section 11.2: where a request ends must be beyond doubt. A proxy that sees it elsewhere would let
// a client put words into the mouth of the next one.
TEST_F(Http1SessionTest, NoRequestIsSmuggled) {
  const std::string post = "POST / HTTP/1.1\r\nHost: h\r\n";
  const std::string chunked = "Transfer-Encoding: chunked\r\n";
  for (const std::string& head : {
           post + "Transfer-Encoding: xchunked\r\n",
           post + "Transfer-Encoding: identity\r\n",
           post + "Transfer-Encoding:\r\n",
           post + "Transfer-Encoding: gzip, chunked\r\n",
           post + "Transfer-Encoding: chunked, chunked\r\n",
           post + "Transfer-Encoding: xchunked\r\nContent-Length: 0\r\n",
           post + "Transfer-Encoding : chunked\r\n",
           post + chunked + chunked,
           post + chunked + "Content-Length: 0\r\n",
           post + "Content-Length: 0\r\n" + chunked,
           "POST / HTTP/1.0\r\nConnection: keep-alive\r\n" + chunked,
           post + "Content-Length: +0\r\n",
           post + "Content-Length: 0x0\r\n",
           post + "Content-Length: 18446744073709551616\r\n",
           post + "X: a\nContent-Length: 0\r\n",
           post + "X: a\rContent-Length: 0\r\n",
           std::string("GET / HTTP/1.1\r\nHost: a,b\r\n"),
       }) {
    requests_.clear();
    Http1Session session({.header_bytes_max = 1000}, *this);
    ASSERT_TRUE(session.receive(head + "\r\n" + kGet));
    std::string out;
    session.write(out, 10'000);
    EXPECT_TRUE(out.starts_with("HTTP/1.1 400 ")) << head << "\n" << out;
    EXPECT_TRUE(session.is_over()) << head;
    EXPECT_TRUE(requests_.empty()) << head;
  }
}

TEST_F(Http1SessionTest, AClientThatIsAheadHasToWait) {
  ASSERT_TRUE(session_.receive(kGet));
  while (!session_.is_full()) ASSERT_TRUE(session_.receive(kPost));
  EXPECT_EQ(requests_.size(), 1U);
  requests_[0]->answer("hi");
  written();
  EXPECT_EQ(requests_.size(), 2U);
  EXPECT_FALSE(session_.is_full());
}

TEST_F(Http1SessionTest, WhatNobodyConsumesHoldsTheClientBack) {
  ASSERT_TRUE(session_.receive("POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 5000\r\n\r\n"));
  requests_.at(0)->consumes = false;
  ASSERT_TRUE(session_.receive(std::string(2000, 'x')));
  EXPECT_TRUE(session_.is_full());
  requests_[0]->consume(2000);
  EXPECT_FALSE(session_.is_full());
}

TEST_F(Http1SessionTest, AClientThatAsksForItIsToldToGoOn) {
  ASSERT_TRUE(session_.receive(
      "POST / HTTP/1.1\r\nHost: h\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n"));
  EXPECT_EQ(written(), "HTTP/1.1 100 Continue\r\n\r\n");
  ASSERT_TRUE(session_.receive("ab"));
  requests_.at(0)->answer("hi");
  EXPECT_EQ(written(), kAnswer);
}

TEST_F(Http1SessionTest, GoingAwayLetsTheAnswerOut) {
  ASSERT_TRUE(session_.receive(kGet));
  session_.ping();
  EXPECT_EQ(pongs_, 1) << "who waits is there";
  session_.go_away();
  EXPECT_EQ(written(), "");
  EXPECT_FALSE(session_.is_over());
  requests_.at(0)->answer("hi");
  EXPECT_NE(written().find("connection: close\r\n"), std::string::npos);
  EXPECT_TRUE(session_.is_over());
}

TEST_F(Http1SessionTest, AClientThatSendsNoMoreStillGetsItsAnswers) {
  ASSERT_TRUE(session_.receive(std::string(kGet) + std::string(kGet)));
  EXPECT_TRUE(session_.end_input());
  requests_.at(0)->answer("hi");
  EXPECT_EQ(written(), kAnswer);
  EXPECT_FALSE(session_.is_over());
  requests_.at(1)->answer("hi");
  EXPECT_EQ(written(), kAnswer);
  EXPECT_TRUE(session_.is_over());
}

TEST_F(Http1SessionTest, AClientThatLeavesWithinARequestIsGone) {
  EXPECT_FALSE(session_.end_input());
  ASSERT_TRUE(session_.receive("POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 2\r\n\r\na"));
  EXPECT_FALSE(session_.end_input());
}

TEST_F(Http1SessionTest, AnIdleSessionEndsAtOnce) {
  session_.ping();
  EXPECT_EQ(pongs_, 0);
  session_.go_away();
  EXPECT_EQ(written(), "");
  EXPECT_TRUE(session_.is_over());
}

}  // namespace
}  // namespace conclave::front
