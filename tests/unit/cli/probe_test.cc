#include "conclave/cli/registry/probe.h"

#include <string>
#include <thread>

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "conclave/base/os/unique_fd.h"

namespace conclave::cli {
namespace {

using namespace std::chrono_literals;

// Answers one request with a text and closes the connection.
class OneAnswer {
 public:
  explicit OneAnswer(std::string text)
      : listener_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    auto* generic = reinterpret_cast<sockaddr*>(&address);
    socklen_t size = sizeof(address);
    EXPECT_EQ(::bind(listener_.get(), generic, size), 0);
    EXPECT_EQ(::listen(listener_.get(), 1), 0);
    EXPECT_EQ(::getsockname(listener_.get(), generic, &size), 0);
    port_ = std::to_string(ntohs(address.sin_port));
    thread_ = std::jthread([this, text = std::move(text)] {
      const UniqueFd peer(::accept(listener_.get(), nullptr, nullptr));
      char request[1024];
      if (::recv(peer.get(), request, sizeof(request), 0) <= 0) return;
      static_cast<void>(::send(peer.get(), text.data(), text.size(), MSG_NOSIGNAL));
    });
  }
  std::string address() const { return "127.0.0.1:" + port_; }

 private:
  UniqueFd listener_;
  std::string port_;
  std::jthread thread_;
};

// The fault of a process that answers so; empty: none.
std::string verdict_on(const std::string& answer) {
  const OneAnswer server(answer);
  const auto target = ProbeTarget::parse("http://" + server.address() + "/health");
  const Result<void> result = probe(*target, 5s);
  return result ? "" : result.error().message;
}

TEST(Probe, JudgesByTheStatus) {
  EXPECT_EQ(verdict_on("HTTP/1.1 200 OK\r\n\r\n"), "");
  EXPECT_EQ(verdict_on("HTTP/1.0 302 Found\r\n"), "");
  EXPECT_EQ(verdict_on("HTTP/1.1 503 Busy\r\n"), "it answers HTTP/1.1 503 Busy");
  EXPECT_EQ(verdict_on("220 smtp\r\n"), "it answers 220 smtp");
  EXPECT_EQ(verdict_on(std::string(5000, 'x')), "the answer is no HTTP");
  EXPECT_EQ(verdict_on(""), "the connection was closed without an answer");
}

TEST(Probe, ConnectingMayBeEnough) {
  const OneAnswer server("");
  EXPECT_TRUE(probe(*ProbeTarget::parse("tcp://" + server.address()), 5s));
  EXPECT_FALSE(probe(*ProbeTarget::parse("tcp://127.0.0.1:1"), 5s));
}

TEST(Probe, TakesAddresses) {
  const auto target = ProbeTarget::parse("http://[::1]/a/b");
  ASSERT_TRUE(target);
  EXPECT_EQ(target->host + " " + target->port + " " + target->path, "::1 80 /a/b");
  EXPECT_EQ(ProbeTarget::parse("http://h:8080")->path, "/");
  for (const char* wrong : {"tcp://h", "tcp://h:1/x", "http://", "http://a b/"}) {
    EXPECT_FALSE(ProbeTarget::parse(wrong)) << wrong;
  }
}

}  // namespace
}  // namespace conclave::cli
