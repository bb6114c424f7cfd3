#include "conclave/base/os/acceptor.h"

#include <atomic>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <future>
#include <thread>
#include <vector>

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "tests/support/fresh_directory.h"

namespace conclave {
namespace {

int new_socket() {
  return socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
}

// Waits until the system has established the connection, not until the server accepts it.
bool connect_socket(int fd, const Url& url) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(url.port);
  inet_pton(AF_INET, "127.0.0.1", &address.sin_addr);
  return connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof(address)) == 0;
}

// -1 if no process listens.
int connect_to(const Url& url) {
  const int fd = new_socket();
  if (connect_socket(fd, url)) return fd;
  close(fd);
  return -1;
}

// Sends one byte and closes the connection.
void greet(int, int connection) {
  [[maybe_unused]] const auto sent = send(connection, "x", 1, MSG_NOSIGNAL);
  close(connection);
}

bool is_greeted(int fd) {
  char byte = 0;
  return read(fd, &byte, 1) == 1 && byte == 'x';
}

TEST(Acceptor, HandsConnectionsOver) {
  auto acceptor = Acceptor::bind({"http", "127.0.0.1", 0});
  ASSERT_TRUE(acceptor) << acceptor.error().message;
  EXPECT_NE((*acceptor)->url().port, 0);
  EXPECT_LT(connect_to((*acceptor)->url()), 0) << "not yet";
  ASSERT_TRUE((*acceptor)->start(&greet));
  const int first = connect_to((*acceptor)->url());
  const int second = connect_to((*acceptor)->url());
  EXPECT_TRUE(is_greeted(first));
  EXPECT_TRUE(is_greeted(second));
  close(first);
  close(second);

  const Url url = (*acceptor)->url();
  (*acceptor)->stop();
  EXPECT_LT(connect_to(url), 0);
}

TEST(Acceptor, ConnectionsHaveKeepAlive) {
  auto acceptor = Acceptor::bind({"http", "127.0.0.1", 0});
  ASSERT_TRUE(acceptor);
  std::promise<int> asks;
  ASSERT_TRUE((*acceptor)->start([&](int, int connection) {
    int on = 0;
    socklen_t size = sizeof(on);
    getsockopt(connection, SOL_SOCKET, SO_KEEPALIVE, &on, &size);
    asks.set_value(on);
    close(connection);
  }));
  const int client = connect_to((*acceptor)->url());
  EXPECT_EQ(asks.get_future().get(), 1);
  close(client);
}

TEST(Acceptor, APortThatIsTakenIsRefused) {
  const auto first = Acceptor::bind({"http", "127.0.0.1", 0});
  ASSERT_TRUE(first);
  ASSERT_TRUE((*first)->start(&greet));
  const auto second = Acceptor::bind((*first)->url());
  ASSERT_FALSE(second);
  EXPECT_EQ(second.error().code, Errc::io);
  EXPECT_EQ(second.error().message,
            "cannot listen on " + (*first)->url().text() + ": Address already in use");
}

TEST(Acceptor, AnotherMachinesAddressIsRefused) {
  const auto acceptor = Acceptor::bind({"http", "203.0.113.1", 1234});
  ASSERT_FALSE(acceptor);
  EXPECT_EQ(acceptor.error().message,
            "cannot listen on http://203.0.113.1:1234: Cannot assign requested address");
}

class LocalSocket : public ::testing::Test {
 protected:
  static bool is_answered(const Url& url) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    url.socket_path.copy(address.sun_path, sizeof(address.sun_path) - 1);
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const bool answered =
        connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof(address)) == 0 &&
        is_greeted(fd);
    close(fd);
    return answered;
  }

  const test::FreshDirectory folder_;
  const Url url_{"unix", "", 0, folder_.path() + "/socket"};
};

TEST_F(LocalSocket, IsAFileThatGoesWithTheServer) {
  {
    auto acceptor = Acceptor::bind(url_);
    ASSERT_TRUE(acceptor) << acceptor.error().message;
    ASSERT_TRUE((*acceptor)->start(&greet));
    EXPECT_TRUE(is_answered(url_));
    const auto second = Acceptor::bind(url_);
    ASSERT_FALSE(second);
    EXPECT_EQ(second.error().message,
              "cannot listen on " + url_.text() + ": Address already in use");
    EXPECT_TRUE(is_answered(url_)) << "the first one's file must stay";
  }
  EXPECT_FALSE(std::filesystem::exists(url_.socket_path));
}

TEST_F(LocalSocket, TakesTheFileOfADeadServerAndNothingElse) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  url_.socket_path.copy(address.sun_path, sizeof(address.sun_path) - 1);
  const int dead = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  ASSERT_EQ(bind(dead, reinterpret_cast<const sockaddr*>(&address), sizeof(address)), 0);
  close(dead);
  {
    auto acceptor = Acceptor::bind(url_);
    ASSERT_TRUE(acceptor) << acceptor.error().message;
    ASSERT_TRUE((*acceptor)->start(&greet));
    EXPECT_TRUE(is_answered(url_));
  }
  std::ofstream(url_.socket_path) << "somebody's";
  EXPECT_FALSE(Acceptor::bind(url_));
  EXPECT_TRUE(std::filesystem::exists(url_.socket_path));
  EXPECT_FALSE(Acceptor::bind({"unix", "", 0, std::string(200, 'x')})) << "a name that is too long";
}

// Runs in a child process, because it lowers the limit of descriptors.
TEST(Acceptor, GoesOnWhenDescriptorsAreFreeAgain) {
  const auto in_child = [] {
    auto acceptor = Acceptor::bind({"http", "127.0.0.1", 0});
    if (!acceptor) _exit(1);
    std::atomic<int> taken = 0;
    std::atomic<int> kept = -1;
    const auto started = (*acceptor)->start([&](int listener, int connection) {
      if (taken.fetch_add(1) > 0) return greet(listener, connection);
      kept = connection;
    });
    if (!started) _exit(1);
    const int first = new_socket();
    const int second = new_socket();
    const int next = dup(0);
    close(next);
    const auto count = static_cast<rlim_t>(next) + 1;
    const rlimit one_more{count, count};
    setrlimit(RLIMIT_NOFILE, &one_more);
    if (!connect_socket(first, (*acceptor)->url())) _exit(2);
    while (kept < 0) std::this_thread::yield();
    if (!connect_socket(second, (*acceptor)->url())) _exit(3);
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
    if (taken != 1) _exit(4);
    close(kept);
    _exit(is_greeted(second) ? 0 : 5);
  };
  EXPECT_EXIT(in_child(), testing::ExitedWithCode(0), "");
}

TEST(Acceptor, LeavesDescriptorsToOthers) {
  const auto in_child = [] {
    constexpr int kLeft = 3;
    auto acceptor = Acceptor::bind({"http", "127.0.0.1", 0}, kLeft);
    if (!acceptor) _exit(1);
    std::atomic<int> taken = 0;
    if (!(*acceptor)->start([&](int, int) { ++taken; })) _exit(1);
    std::vector<int> clients;
    for (int i = 0; i < 40; ++i) clients.push_back(new_socket());
    const int next = dup(0);
    close(next);
    // Room for 5 connections and for the descriptors that must be left.
    const auto count = static_cast<rlim_t>(next) + 5 + kLeft;
    const rlimit limit{count, count};
    setrlimit(RLIMIT_NOFILE, &limit);
    for (const int client : clients) {
      if (!connect_socket(client, (*acceptor)->url())) _exit(2);
    }
    while (taken < 5) std::this_thread::yield();
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
    if (taken != 5) _exit(3);
    for (int i = 0; i < kLeft; ++i) {
      if (dup(0) < 0) _exit(4);
    }
    _exit(dup(0) < 0 ? 0 : 5);
  };
  EXPECT_EXIT(in_child(), testing::ExitedWithCode(0), "");
}

}  // namespace
}  // namespace conclave
