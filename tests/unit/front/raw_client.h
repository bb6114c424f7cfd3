#pragma once

#include <cerrno>
#include <string>
#include <string_view>

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "conclave/base/text/url.h"

namespace conclave::front {

// A client that speaks in bytes.
class RawClient {
 public:
  explicit RawClient(const Url& url) : fd_(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(url.port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    EXPECT_EQ(connect(fd_, reinterpret_cast<sockaddr*>(&address), sizeof(address)), 0);
    const timeval patience{30, 0};
    setsockopt(fd_, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
  }
  ~RawClient() { close(fd_); }
  RawClient(const RawClient&) = delete;
  RawClient& operator=(const RawClient&) = delete;

  void send(std::string_view bytes) const {
    EXPECT_EQ(::send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL),
              static_cast<ssize_t>(bytes.size()));
  }
  void end_input() const { EXPECT_EQ(shutdown(fd_, SHUT_WR), 0); }
  // All that comes until `text` has, or until the server closes the connection.
  std::string read_until(std::string_view text) const {
    std::string all;
    char bytes[4096];
    while (text.empty() || all.find(text) == std::string::npos) {
      const ssize_t size = recv(fd_, bytes, sizeof(bytes), 0);
      if (size < 0 && errno != ECONNRESET) ADD_FAILURE() << "the server goes on";
      if (size <= 0) break;
      all.append(bytes, static_cast<std::size_t>(size));
    }
    return all;
  }
  std::string read_to_the_end() const { return read_until(""); }

 private:
  const int fd_;
};

}  // namespace conclave::front
