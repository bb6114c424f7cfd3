#include "conclave/http/server.h"

#include <atomic>
#include <csignal>
#include <deque>
#include <fstream>
#include <mutex>
#include <stdexcept>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/http/monitoring.h"
#include "conclave/http/thread_pool.h"

#include "tests/support/certificate.h"
#include "tests/support/http_connection.h"
#include "tests/support/process.h"

namespace conclave::http {
namespace {

using namespace std::chrono_literals;
using test::HttpConnection;
using test::wait_until;

constexpr std::size_t kLargeBytes = std::size_t{16} << 20;

class HttpServer : public testing::Test {
 protected:
  void start(const Limits& limits = {}, std::optional<tls::Files> tls = {}) {
    server_ = Server::bind({.tls = std::move(tls), .limits = limits}).value();
    port_ = server_->url().port;
    const Monitor monitor{.health = [this] { return Health{serves_, "a \"reason\""}; }};
    server_
        ->start(with_monitoring(
            *server_, monitor,
            [this](const auto& request, const auto& reply) { handle(request, reply); }))
        .value();
  }

  void handle(const Request& request, const Reply& reply) {
    if (request.path == "/drop") return;
    const auto fail = [reply] { throw std::runtime_error("failed"); };
    if (request.path == "/throw") fail();
    if (request.path == "/throw-in-timer") return reply.after(1ms, fail);
    if (request.path == "/throw-in-work") return server_->post(fail);
    if (request.path == "/throw-in-pool" && pool_.run(fail)) return;
    if (request.path == "/shared") return reply.send({.body = shared_});
    if (request.path == "/own") return reply.send({.body = std::make_shared<Body>(*shared_)});
    if (request.path == "/soon") {
      return reply.after(20ms, [reply] { reply.send(text_response(200, "late")); });
    }
    if (request.path != "/wait") return reply.send(text_response(200, request.path + request.body));
    reply.on_gone([this] { ++gone_; });
    const std::lock_guard lock(mutex_);
    kept_.push_back(reply);
  }

  std::vector<Reply> kept(std::size_t count) {
    EXPECT_TRUE(wait_until([&] {
      const std::lock_guard lock(mutex_);
      return kept_.size() == count;
    }));
    const std::lock_guard lock(mutex_);
    return kept_;
  }
  double metric(const std::string& name) const {
    return test::metric_at(port_, "conclave_http_" + name);
  }
  double ended(const std::string& cause) const {
    return metric("ended_connections_total{cause=\"" + cause + "\"}");
  }

  const std::shared_ptr<const Body> shared_ = Body::of(std::string(kLargeBytes, 'x'));
  std::atomic<bool> serves_ = true;
  std::atomic<int> gone_ = 0;
  std::mutex mutex_;
  std::vector<Reply> kept_;
  std::uint16_t port_ = 0;
  ThreadPool pool_{1, 1};
  std::unique_ptr<Server> server_;
};

TEST_F(HttpServer, AnExceptionFailsOnlyItsOwnRequest) {
  start();
  for (const std::string path : {"/throw", "/throw-in-work", "/throw-in-pool"}) {
    HttpConnection client(port_);
    client.send("GET " + path + " HTTP/1.1\r\n\r\n");
    EXPECT_EQ(client.read().status, 500) << path;
  }
  HttpConnection client(port_);
  client.send("GET /throw-in-timer HTTP/1.1\r\n\r\n");
  EXPECT_TRUE(wait_until([&] { return ended("error") == 2; }));
}

TEST_F(HttpServer, AnswersRequestsOfOneConnectionInOrder) {
  start();
  EXPECT_EQ(server_->url().host, "127.0.0.1");
  HttpConnection client(port_);
  client.send("GET /soon HTTP/1.1\r\n\r\nHEAD /b HTTP/1.1\r\n\r\nGET /drop HTTP/1.1\r\n\r\n");
  EXPECT_EQ(client.read().body, "late\n");
  EXPECT_EQ(client.read(/*with_body=*/false).header("Content-Length"), "3");
  EXPECT_EQ(client.read().status, 500);
  client.send("POST /c HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 1\r\n\r\n");
  EXPECT_EQ(client.read().status, 100);
  client.send("dGET /e HTTP/1.0\r\n\r\n");
  EXPECT_EQ(client.read().body, "/cd\n");
  EXPECT_EQ(client.read().header("Connection"), "close");
  EXPECT_EQ(client.read().status, 0);
}

TEST_F(HttpServer, TellsItsHealth) {
  start();
  EXPECT_EQ(test::http_get(port_, "/health").body,
            "{\"health\":\"true\",\"reason\":\"a \\\"reason\\\"\"}\n");
  serves_ = false;
  EXPECT_EQ(test::http_get(port_, "/health").status, 503);
  EXPECT_EQ(metric("responses_total{code=\"503\"}"), 1);
}

TEST_F(HttpServer, AnswersLaterFromAnyThreadAndNoticesWhoLeaves) {
  start();
  std::deque<HttpConnection> clients;
  for (int i = 0; i < 200; ++i) clients.emplace_back(port_).ask("/wait");
  const std::vector<Reply> replies = kept(200);
  for (int i = 0; i < 50; ++i) clients.pop_back();
  ASSERT_TRUE(wait_until([&] { return gone_ == 50; }));
  EXPECT_EQ(metric("waiting_requests"), 150);
  for (const Reply& reply : replies) reply.send(text_response(200, "first"));
  for (const Reply& reply : replies) reply.send(text_response(200, "second"));
  for (HttpConnection& client : clients) EXPECT_EQ(client.read().body, "first\n");
  clients.front().ask("/wait");
  const Reply last = kept(201).back();
  server_.reset();
  EXPECT_EQ(gone_, 51);
  last.send(text_response(200, "too late"));
  EXPECT_EQ(clients.front().read().status, 0);
}

TEST_F(HttpServer, EndsClientsThatNeverFinishOrNeverRead) {
  start({.request_timeout = 500ms, .write_timeout = 500ms, .idle_timeout = 500ms});
  HttpConnection silent(port_);
  HttpConnection deaf(port_);
  deaf.ask("/shared");
  HttpConnection idle(port_);
  EXPECT_EQ(idle.get("/").status, 200);
  HttpConnection dripping(port_);
  dripping.send("GET / HTTP/1.1\r\nA: ");
  while (!dripping.has_news(20)) dripping.send("a");
  EXPECT_EQ(dripping.read().status, 408);
  EXPECT_TRUE(silent.has_news(30'000));
  EXPECT_TRUE(idle.has_news(30'000));
  EXPECT_TRUE(wait_until([&] { return ended("unread_answer") == 1; }));
  EXPECT_EQ(deaf.read().status, 0);
  EXPECT_EQ(metric("held_bytes"), 0);
}

TEST_F(HttpServer, AClientThatIsStillSendingGetsItsRefusal) {
  start();
  HttpConnection client(port_);
  client.send("POST / HTTP/1.1\r\nContent-Length: 1000000\r\n\r\n" + std::string(1'000'000, 'a'));
  EXPECT_EQ(client.read().status, 413);
}

TEST_F(HttpServer, SharedBodiesCountOnceAndUnreadOnesMakeRoom) {
  start({.memory_bytes_max = kLargeBytes * 5 / 2, .write_timeout = 100s});
  std::deque<HttpConnection> deaf;
  for (int i = 0; i < 5; ++i) deaf.emplace_back(port_).ask("/shared");
  for (const HttpConnection& each : deaf) ASSERT_TRUE(each.has_news(30'000));
  EXPECT_EQ(metric("held_bytes"), kLargeBytes);
  EXPECT_EQ(deaf.front().read().body.size(), kLargeBytes);
  for (int i = 0; i < 5; ++i) deaf.emplace_back(port_).ask("/own");
  for (const HttpConnection& each : deaf) ASSERT_TRUE(&each == &deaf[0] || each.has_news(30'000));
  EXPECT_EQ(metric("held_bytes"), 2 * kLargeBytes);
  EXPECT_EQ(ended("memory"), 7);
  EXPECT_EQ(test::http_get(port_, "/own").body.size(), kLargeBytes);
}

TEST_F(HttpServer, NeitherSilentNorWaitingClientsKeepOthersOut) {
  start({.connections_max = 20, .request_timeout = 100s});
  std::deque<HttpConnection> clients;
  for (int i = 0; i < 17; ++i) clients.emplace_back(port_).ask("/wait");
  const std::vector<Reply> replies = kept(17);
  EXPECT_EQ(test::http_get(port_, "/wait").status, 503);
  EXPECT_TRUE(wait_until([&] { return gone_ == 1; }));
  for (int i = 0; i < 30; ++i) clients.emplace_back(port_);
  EXPECT_EQ(metric("waiting_requests"), 17);
  EXPECT_GE(ended("connections"), 27);
  for (const Reply& reply : replies) reply.send({});
  EXPECT_EQ(clients.front().read().status, 200);
}

TEST_F(HttpServer, ServesTlsWithTheCertificateThatIsInTheFilesNow) {
  static_cast<void>(std::signal(SIGPIPE, SIG_IGN));
  const test::TempDir folder;
  const auto write = [&](const char* name, const char* text) {
    std::ofstream(folder.path() / name) << text;
    return (folder.path() / name).string();
  };
  const std::string first = write("first", test::kCertificate);
  const std::string first_key = write("first-key", test::kPrivateKey);
  const std::string renewed = write("renewed", test::kRenewedCertificate);
  start({}, tls::Files{.certificate = write("cert", test::kCertificate),
                       .private_key = write("key", test::kPrivateKey),
                       .trusted_ca = first,
                       .require_client_certificate = true});
  int runs = 0;
  const auto fetched = [&](const std::string& authority, bool shows_certificate = true) {
    std::vector<std::string> words{"/usr/bin/env", "curl", "-s", "--cacert", authority};
    if (shows_certificate) words.insert(words.end(), {"--cert", first, "--key", first_key});
    words.push_back(server_->url().text() + "/shared");
    test::Process curl(words, folder.path() / std::to_string(++runs));
    curl.wait();
    return curl.output().size();
  };
  EXPECT_EQ(fetched(first), kLargeBytes);
  EXPECT_EQ(fetched(first, /*shows_certificate=*/false), 0);
  EXPECT_EQ(test::http_get(port_, "/").status, 0);
  write("cert", test::kRenewedCertificate);
  write("key", test::kRenewedPrivateKey);
  EXPECT_EQ(fetched(first), 0);
  EXPECT_EQ(fetched(renewed), kLargeBytes);
}

}  // namespace
}  // namespace conclave::http
