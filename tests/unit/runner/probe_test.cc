#include "conclave/runner/health/probe.h"

#include <atomic>
#include <csignal>
#include <fstream>
#include <future>
#include <string>
#include <vector>

#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>
#include <poll.h>

#include "conclave/base/os/acceptor.h"
#include "conclave/base/os/unique_fd.h"
#include "conclave/http/server.h"

#include "tests/support/certificate.h"
#include "tests/support/ipv6.h"
#include "tests/support/process.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;

// Answers every request with a text.
class FixedAnswer {
 public:
  FixedAnswer(std::string text, bool stays_open)
      : acceptor_(Acceptor::bind({"http", "127.0.0.1", 0}).value()) {
    const auto answer = [this, text = std::move(text), stays_open](int, int connection) {
      UniqueFd peer(connection);
      pollfd source{connection, POLLIN, 0};
      char request[1024];
      ::poll(&source, 1, 30'000);
      if (::recv(connection, request, sizeof(request), 0) <= 0) return;
      static_cast<void>(::send(connection, text.data(), text.size(), MSG_NOSIGNAL));
      if (stays_open) open_.push_back(std::move(peer));
    };
    acceptor_->start(answer).value();
  }
  std::string address() const { return acceptor_->url().address(); }

 private:
  std::vector<UniqueFd> open_;
  std::unique_ptr<Acceptor> acceptor_;
};

// Empty: healthy.
std::string fault_of(ProbeTarget target, Duration timeout = 30s) {
  const Result<void> result = Probe::make(std::move(target)).value().run(timeout);
  return result ? "" : result.error().message;
}
std::string fault_at(const std::string& url, Duration timeout = 30s) {
  return fault_of(ProbeTarget::parse(url).value(), timeout);
}
std::string verdict_on(const std::string& answer) {
  return fault_at("http://" + FixedAnswer(answer, false).address() + "/health");
}

TEST(Probe, JudgesByTheStatus) {
  EXPECT_EQ(verdict_on("HTTP/1.1 200 OK\r\n\r\n"), "");
  EXPECT_EQ(verdict_on("HTTP/1.0 302 Found\r\n"), "");
  EXPECT_EQ(verdict_on("HTTP/1.1 200\nContent-Type: text/plain\n\nfine\n"), "");
  EXPECT_EQ(verdict_on("HTTP/1.1 103 Hints\r\n\r\nHTTP/1.1 204 None\r\n\r\n"), "");
  EXPECT_EQ(verdict_on("HTTP/1.1 503 Busy\r\n"), "it answers HTTP/1.1 503 Busy");
  EXPECT_EQ(verdict_on("220 smtp\x1b[2J\r\n"), "it answers 220 smtp [2J");
  EXPECT_EQ(verdict_on(std::string(5000, 'x')), "the answer is no HTTP");
  EXPECT_EQ(verdict_on(""), "the connection was closed without an answer");
}

TEST(Probe, TakesWhatShellScriptsAnswer) {
  for (const char* answer :
       {"HTTP/1.1 200 OK\nSat Dec 26 02:43:16\n", "HTTP/1.1 200 OK\nfine", "HTTP/2 200\n\n",
        "HTTP/1.1 200 OK\n Content Type : a\nContent-Length: \n\nfine",
        "HTTP/1.1 200 OK\nContent-Length: 9\nTransfer-Encoding: chunked\n\n0\r\n\r\n"}) {
    EXPECT_EQ(verdict_on(answer), "") << answer;
  }
  EXPECT_NE(verdict_on("HTTP/1.1 fine\n\n"), "");
  EXPECT_NE(verdict_on("HTTP/1.1 200 OK\ncontent-length: 4\nfine"), "");
}

TEST(Probe, EndsAnAnswerWithoutALengthAsNetcatExpects) {
  for (const std::string text : {"HTTP/1.1 200 OK\n", "HTTP/1.1 200 OK\n\nfine\n"}) {
    const auto netcat = Acceptor::bind({"http", "127.0.0.1", 0}).value();
    const auto answer = [&text](int, int connection) {
      const UniqueFd peer(connection);
      static_cast<void>(::send(connection, text.data(), text.size(), MSG_NOSIGNAL));
      pollfd source{connection, POLLRDHUP, 0};
      ::poll(&source, 1, 60'000);
    };
    netcat->start(answer).value();
    EXPECT_EQ(fault_at("http://" + netcat->url().address()), "") << text;
    EXPECT_TRUE(
        fault_at("http://" + FixedAnswer(text, true).address(), 100ms).ends_with("in time"));
  }
}

TEST(Probe, NeedsTheWholeAnswerInTime) {
  const std::string ok = "HTTP/1.1 200 OK\r\n";
  const std::string chunked = ok + "Transfer-Encoding: chunked\r\n\r\n2\r\nok\r\n";
  for (const std::string& whole :
       {ok + "Content-Length: 9000\r\n\r\n" + std::string(9000, 'x'), chunked + "0\r\n\r\n"}) {
    EXPECT_EQ(fault_at("http://" + FixedAnswer(whole, true).address()), "");
  }
  for (const std::string& part : {ok + "Content-Length: 600\r\n\r\nsome", chunked}) {
    EXPECT_EQ(verdict_on(part), "the connection was closed within the answer");
    EXPECT_TRUE(
        fault_at("http://" + FixedAnswer(part, true).address(), 200ms).ends_with("in time"));
  }
  const FixedAnswer silent("", true);
  for (const std::string scheme : {"http://", "https://", "grpc://"}) {
    EXPECT_TRUE(fault_at(scheme + silent.address(), 100ms).ends_with("in time")) << scheme;
  }
}

TEST(Probe, EndsOnAStopRequest) {
  const FixedAnswer silent("", true);
  const Probe probe = Probe::make(ProbeTarget::parse("http://" + silent.address()).value()).value();
  const std::stop_source stop;
  auto result = std::async([&] { return probe.run(1h, stop.get_token()); });
  EXPECT_EQ(result.wait_for(50ms), std::future_status::timeout);
  stop.request_stop();
  EXPECT_FALSE(result.get());
}

TEST(Probe, ConnectingMayBeEnough) {
  EXPECT_EQ(fault_at("tcp://" + FixedAnswer("", false).address()), "");
  EXPECT_EQ(fault_at("tcp://127.0.0.1:" + std::to_string(test::free_port())), "Connection refused");
}

TEST(Probe, AServerDoesNotSeeACheckOfItsPort) {
  std::atomic<int> accepted = 0;
  const auto server = Acceptor::bind({"http", "127.0.0.1", 0}).value();
  const auto count = [&accepted](int, int connection) { accepted += UniqueFd(connection).valid(); };
  server->start(count).value();
  for (int i = 0; i < 100; ++i) EXPECT_EQ(fault_at("tcp://" + server->url().address()), "");
  // The kernel completes the handshake if the check is held up for 200 ms.
  EXPECT_LT(accepted, 10);
}

// Linux picks even ports as the source, and comes by each within one round of its range.
TEST(Probe, DoesNotTakeItsOwnSocketForAServer) {
  const UniqueFd taken(::socket(AF_INET, SOCK_STREAM, 0));
  const SocketAddress nobody = resolve_host("127.0.0.1", test::free_port()).value().front();
  const int fd = taken.get();
  ASSERT_TRUE(fd >= 0 && ::connect(fd, nobody.get(), nobody.size) != 0);
  const std::uint16_t port = SocketAddress::of_socket(taken.get()).port();
  const Probe probe = Probe::make({.host = "127.0.0.1", .port = port}).value();
  for (int i = 0; i < 30'000; ++i) ASSERT_FALSE(probe.run(30s)) << i;
}

TEST(Probe, SendsItsHeadersAlsoOverIpv6) {
  auto server = http::Server::bind({.url = {"http", "::1", 0}});
  if (!test::has_ipv6_loopback()) GTEST_SKIP() << "this machine has no IPv6";
  ASSERT_TRUE(server) << server.error().message;
  const std::string address = (*server)->url().address();
  const auto answer = [&](const http::Request& request, const http::Reply& reply) {
    const bool is_right = request.header("accept") == "a, b" && request.path == "/a b";
    reply.send({.status = !is_right ? 500 : request.header("host") == address ? 200 : 401});
  };
  (*server)->start(answer).value();
  ProbeTarget target = ProbeTarget::parse("HTTP://" + address + "/a b#c").value();
  target.add_header("Accept: a, b").value();
  EXPECT_EQ(fault_of(target), "");
  target.add_header("Host: shop.example").value();
  EXPECT_EQ(fault_of(target), "it answers HTTP/1.1 401 Unauthorized");
  target.set_statuses("204, 4xx").value();
  EXPECT_EQ(fault_of(target), "");
  (*server)->stop();
}

class ProbeWithTls : public testing::Test {
 protected:
  ProbeWithTls() { static_cast<void>(std::signal(SIGPIPE, SIG_IGN)); }
  std::string file(const char* name, const char* text) const {
    std::ofstream(folder_.path() / name) << text;
    return (folder_.path() / name).string();
  }
  test::TempDir folder_;
  const std::string certificate_ = file("cert", test::kCertificate);
  const std::string key_ = file("key", test::kPrivateKey);
};

TEST_F(ProbeWithTls, VerifiesTheServerUnlessToldOtherwise) {
  const auto server =
      http::Server::bind({.tls = tls::Files{certificate_, key_, certificate_, true}}).value();
  server->start([](const http::Request&, const http::Reply& reply) { reply.send({}); }).value();
  ProbeTarget target =
      ProbeTarget::parse("https://localhost:" + std::to_string(server->url().port)).value();
  EXPECT_EQ(fault_of(target), "TLS: self-signed certificate");
  target.trusted_ca = certificate_;
  EXPECT_NE(fault_of(target), "");
  target.certificate = certificate_;
  target.private_key = key_;
  EXPECT_EQ(fault_of(target), "");
  target.server_name = "shop.example";
  EXPECT_EQ(fault_of(target), "TLS: hostname mismatch");
  target.trusts_any = true;
  EXPECT_EQ(fault_of(target), "");
  target.private_key = key_ + "-gone";
  EXPECT_EQ(Probe::make(target).error().message,
            "the TLS file " + key_ + "-gone cannot be used: No such file or directory");
}

TEST_F(ProbeWithTls, AsksTheHealthServiceOfGrpc) {
  grpc::EnableDefaultHealthCheckService(true);
  grpc::SslServerCredentialsOptions keys;
  keys.pem_key_cert_pairs.push_back({test::kPrivateKey, test::kCertificate});
  int plain = 0;
  int secure = 0;
  grpc::ServerBuilder builder;
  builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &plain);
  builder.AddListeningPort("127.0.0.1:0", grpc::SslServerCredentials(keys), &secure);
  const auto queue = builder.AddCompletionQueue();
  const auto server = builder.BuildAndStart();
  ASSERT_TRUE(server);
  std::jthread polling([&] {
    void* tag = nullptr;
    for (bool ok = false; queue->Next(&tag, &ok);) {
    }
  });
  server->GetHealthCheckService()->SetServingStatus("shop.Cart", false);
  const std::string url = "grpc://127.0.0.1:" + std::to_string(plain);
  EXPECT_EQ(fault_at(url), "");
  EXPECT_EQ(fault_at(url + "/shop.Cart"), "it answers NOT_SERVING");
  EXPECT_EQ(fault_at(url + "/shop.Typo"), "it does not know this service");
  ProbeTarget target = ProbeTarget::parse("grpcs://127.0.0.1:" + std::to_string(secure)).value();
  target.trusted_ca = certificate_;
  EXPECT_EQ(fault_of(target), "");
  EXPECT_NE(fault_at("grpc://" + FixedAnswer("HTTP/1.1 200 OK\r\n\r\n", false).address()), "");
  server->Shutdown();
  queue->Shutdown();
}

TEST(Probe, TakesAddresses) {
  const auto target = ProbeTarget::parse("http://[::1]/a/b");
  ASSERT_TRUE(target);
  EXPECT_EQ(target->authority() + " " + target->path, "[::1]:80 /a/b");
  EXPECT_EQ(ProbeTarget::parse("http://h:8080")->path, "/");
  EXPECT_EQ(ProbeTarget::parse("https://h?a=1")->path, "/?a=1");
  EXPECT_EQ(ProbeTarget::parse("https://h")->port, 443);
  for (const char* wrong : {"tcp://h", "tcp://h:1/x", "http://", "http://a b/", "udp://h:1",
                            "grpc://h", "http://u:p@h/", "http:/h", "localhost:80/health"}) {
    EXPECT_TRUE(ProbeTarget::is_address(wrong)) << wrong;
    EXPECT_FALSE(ProbeTarget::parse(wrong)) << wrong;
  }
  for (const char* line : {"curl http://h/", "pg_isready", "./a:1", "URL=http://h ./check"}) {
    EXPECT_FALSE(ProbeTarget::is_address(line)) << line;
  }
  for (const char* wrong : {"", "20", "300-200", "200,", "2x0", "ok", "600"}) {
    EXPECT_FALSE(ProbeTarget().set_statuses(wrong)) << wrong;
  }
  for (const char* wrong : {"A", ": b", "A B: c", "A: b\r\nC: d", "Content-Length: 1"}) {
    EXPECT_FALSE(ProbeTarget().add_header(wrong)) << wrong;
  }
}

}  // namespace
}  // namespace conclave
