#include "conclave/api_gateway/http.h"

#include <charconv>
#include <cstdint>
#include <string_view>
#include <thread>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/time.h>

namespace api_gateway {
namespace {

using conclave::Errc;
using conclave::Error;
using conclave::Result;

// The most requests that are answered at a time.
constexpr int kThreads = 16;
constexpr std::string_view kHeadEnd = "\r\n\r\n";

int number_in(std::string_view digits) {
  int number = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), number);
  return number;
}

// `text` is IP:PORT.
sockaddr_in socket_address(const std::string& text) {
  const std::size_t colon = text.rfind(':');
  sockaddr_in address{};
  address.sin_family = AF_INET;
  ::inet_pton(AF_INET, text.substr(0, colon).c_str(), &address.sin_addr);
  address.sin_port = htons(static_cast<std::uint16_t>(number_in(text.substr(colon + 1))));
  return address;
}

// Reads until the text contains `end`. If `end` is empty, reads until EOF or an error.
std::string receive(int fd, std::string_view end) {
  std::string text;
  while (end.empty() || text.find(end) == std::string::npos) {
    char bytes[1024];
    const ssize_t size = ::recv(fd, bytes, sizeof(bytes), 0);
    if (size <= 0) break;
    text.append(bytes, static_cast<std::size_t>(size));
  }
  return text;
}

void answer_one(int fd, const std::function<std::string()>& answer) {
  if (receive(fd, kHeadEnd).find(kHeadEnd) == std::string::npos) return;
  const std::string body = answer();
  const std::string text =
      "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: " + std::to_string(body.size()) +
      "\r\n\r\n" + body;
  ::send(fd, text.data(), text.size(), MSG_NOSIGNAL);
}

// "X-Tried: 127.0.0.1:1, 127.0.0.1:2"
std::vector<std::string> tried_in(std::string_view head) {
  constexpr std::string_view kName = "X-Tried: ";
  const std::size_t begin = head.find(kName);
  if (begin == std::string_view::npos) return {};
  std::string_view list = head.substr(begin + kName.size());
  list = list.substr(0, list.find('\r'));
  std::vector<std::string> tried;
  while (!list.empty()) {
    const std::size_t comma = std::min(list.find(", "), list.size());
    tried.emplace_back(list.substr(0, comma));
    list.remove_prefix(std::min(comma + 2, list.size()));
  }
  return tried;
}

}  // namespace

Result<HttpServer> HttpServer::listen(const std::string& at) {
  conclave::UniqueFd listener(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  // A server that restarts must get its port back while its old connections linger.
  const int on = 1;
  ::setsockopt(listener.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
  sockaddr_in address = socket_address(at);
  socklen_t size = sizeof(address);
  auto* const generic = reinterpret_cast<sockaddr*>(&address);
  if (!listener || ::bind(listener.get(), generic, size) != 0 ||
      ::listen(listener.get(), SOMAXCONN) != 0 ||
      ::getsockname(listener.get(), generic, &size) != 0) {
    return Error{Errc::io, "cannot listen on " + at};
  }
  return HttpServer(std::move(listener),
                    at.substr(0, at.rfind(':') + 1) + std::to_string(ntohs(address.sin_port)));
}

void HttpServer::serve(const std::function<std::string()>& answer) const {
  std::vector<std::jthread> threads;
  for (int i = 0; i < kThreads; ++i) {
    threads.emplace_back([this, &answer] {
      for (;;) {
        const conclave::UniqueFd connection(
            ::accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC));
        if (!connection) return;
        answer_one(connection.get(), answer);
      }
    });
  }
}

void HttpServer::stop() const {
  // On Linux this ends every accept() on it.
  ::shutdown(listener_.get(), SHUT_RDWR);
}

HttpAnswer post(const std::string& address, std::chrono::milliseconds timeout) {
  const conclave::UniqueFd socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const timeval limit{timeout.count() / 1000, (timeout.count() % 1000) * 1000};
  ::setsockopt(socket.get(), SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
  const sockaddr_in peer = socket_address(address);
  const std::string request =
      "POST / HTTP/1.1\r\nHost: api\r\nConnection: close\r\nContent-Length: 0\r\n\r\n";
  if (::connect(socket.get(), reinterpret_cast<const sockaddr*>(&peer), sizeof(peer)) != 0 ||
      ::send(socket.get(), request.data(), request.size(), MSG_NOSIGNAL) < 0) {
    return {};
  }
  const std::string text = receive(socket.get(), "");
  if (!text.starts_with("HTTP/1.1 ") || text.find(kHeadEnd) == std::string::npos) return {};
  return {number_in(std::string_view(text).substr(9, 3)), tried_in(text)};
}

}  // namespace api_gateway
