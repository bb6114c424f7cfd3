#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>

#include "conclave/base/os/unique_fd.h"

namespace conclave::test {

struct HttpAnswer {
  int status = 0;  // 0: the connection has ended without a whole answer
  std::string head{};
  std::string body{};

  // Empty if there is none.
  std::string header(const std::string& name) const {
    const std::size_t at = head.find("\r\n" + name + ": ");
    if (at == std::string::npos) return {};
    const std::size_t begin = at + name.size() + 4;
    return head.substr(begin, head.find("\r\n", begin) - begin);
  }
};

// A connection to a port of 127.0.0.1 that sends any bytes, and reads only when it is told to.
class HttpConnection {
 public:
  explicit HttpConnection(std::uint16_t port)
      : fd_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    const timeval patience{.tv_sec = 60, .tv_usec = 0};
    ::setsockopt(fd(), SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    const int own = fd();
    is_open_ = own >= 0 &&
               ::connect(own, reinterpret_cast<const sockaddr*>(&address), sizeof(address)) == 0;
  }

  int fd() const { return fd_.get(); }
  bool send(std::string_view bytes) const {
    return is_open_ && ::send(fd(), bytes.data(), bytes.size(), MSG_NOSIGNAL) ==
                           static_cast<ssize_t>(bytes.size());
  }
  bool ask(const std::string& target) const {
    return send("GET " + target + " HTTP/1.1\r\nHost: localhost\r\n\r\n");
  }
  HttpAnswer get(const std::string& target) { return ask(target) ? read() : HttpAnswer{}; }

  // Whether bytes have come, or the connection has ended.
  bool has_news(int wait_ms = 0) const {
    pollfd source{fd(), POLLIN, 0};
    return !input_.empty() || ::poll(&source, 1, wait_ms) > 0;
  }

  HttpAnswer read(bool with_body = true) {
    while (input_.find("\r\n\r\n") == std::string::npos) {
      if (!receive()) return {};
    }
    HttpAnswer answer{.head = input_.substr(0, input_.find("\r\n\r\n") + 4)};
    const std::string length = answer.header("Content-Length");
    const std::size_t size = with_body && !length.empty() ? std::stoul(length) : 0;
    while (input_.size() < answer.head.size() + size) {
      if (!receive()) return {};
    }
    answer.status = std::stoi(answer.head.substr(9, 3));
    answer.body = input_.substr(answer.head.size(), size);
    input_.erase(0, answer.head.size() + size);
    return answer;
  }

  // All that comes until the connection ends.
  std::string rest() {
    while (receive()) {
    }
    return std::exchange(input_, {});
  }

 private:
  bool receive() {
    char bytes[1 << 16];
    const ssize_t size = ::recv(fd(), bytes, sizeof(bytes), 0);
    if (size > 0) input_.append(bytes, static_cast<std::size_t>(size));
    return size > 0;
  }

  UniqueFd fd_;
  bool is_open_ = false;
  std::string input_;
};

inline HttpAnswer http_get(std::uint16_t port, const std::string& target) {
  return HttpConnection(port).get(target);
}

// The value of a line of /metrics, such as `name{label="x"}`; -1 if there is none.
inline double metric_at(std::uint16_t port, const std::string& name) {
  HttpConnection connection(port);
  connection.send("GET /metrics HTTP/1.0\r\n\r\n");  // so that no server answers in chunks
  const std::string page = connection.rest();
  const std::size_t at = page.find("\n" + name + " ");
  return at == std::string::npos ? -1 : std::stod(page.substr(at + name.size() + 2));
}

}  // namespace conclave::test
