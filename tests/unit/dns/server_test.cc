#include "conclave/dns/server.h"

#include <atomic>
#include <string>
#include <thread>

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <sys/eventfd.h>
#include <sys/socket.h>

#include "tests/support/ipv6.h"

namespace conclave::dns {
namespace {

// A server on all addresses, whose reply is the query with the client's address over UDP, and
// 60,000 bytes over TCP.
class DnsServerTest : public ::testing::TestWithParam<const char*> {
 protected:
  void SetUp() override {
    auto server = DnsServer::listen({GetParam(), 0});
    if (*GetParam() == ':' && !test::has_ipv6_loopback())
      GTEST_SKIP() << "this machine has no IPv6";
    ASSERT_TRUE(server) << server.error().message;
    port_ = server->port();
    thread_ = std::thread([this, server = *std::move(server)]() mutable {
      server.serve(
          [this](std::string_view query, bool over_udp, std::string_view client) {
            if (over_udp) return std::string(query).append(client);
            ++answered_over_tcp_;
            return std::string(60'000, 'x');
          },
          stop_.fd());
    });
  }
  void TearDown() override {
    ::eventfd_write(stop_.fd(), 1);
    if (thread_.joinable()) thread_.join();
  }

  // A connected socket takes datagrams only from the address that it has asked.
  int connect_to(const char* host, int type) const {
    const int fd = ::socket(AF_INET, type | SOCK_CLOEXEC, 0);
    CONCLAVE_CHECK(fd >= 0, "no socket can be made");
    const timeval patience{.tv_sec = 30, .tv_usec = 0};
    ::setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port_);
    ::inet_pton(AF_INET, host, &address.sin_addr);
    EXPECT_EQ(::connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof(address)), 0);
    return fd;
  }

  std::string ask(const char* host) const {
    Socket socket(connect_to(host, SOCK_DGRAM));
    socket.send("from ");
    char reply[100];
    return {reply, socket.receive(reply).bytes};
  }

  Socket stop_{::eventfd(0, EFD_CLOEXEC)};
  std::uint16_t port_ = 0;
  std::atomic<int> answered_over_tcp_ = 0;
  std::thread thread_;
};

TEST_P(DnsServerTest, AReplyComesFromTheAddressThatWasAsked) {
  for (const char* host : {"127.0.0.1", "127.0.0.2"}) {
    EXPECT_EQ(ask(host), std::string("from \x7f\0\0\1", 9)) << host;
  }
}

TEST_P(DnsServerTest, QueriesWaitUntilTheirClientReads) {
  constexpr int kQueries = 1000;
  Socket socket(connect_to("127.0.0.1", SOCK_STREAM));
  std::string queries;
  for (int i = 0; i < kQueries; ++i) queries.append("\0\1q", 3);
  ASSERT_EQ(socket.send(queries), queries.size());
  std::string reply(65'536, '\0');
  std::size_t received = socket.receive(reply).bytes;
  EXPECT_FALSE(ask("127.0.0.1").empty());
  EXPECT_LT(answered_over_tcp_, kQueries / 2) << "no more than the system's buffers take";
  while (received < std::size_t{kQueries} * 60'002) {
    const std::size_t more = socket.receive(reply).bytes;
    ASSERT_GT(more, 0U);
    received += more;
  }
}

INSTANTIATE_TEST_SUITE_P(Wildcards, DnsServerTest, ::testing::Values("0.0.0.0", "::"));

}  // namespace
}  // namespace conclave::dns
