#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include "conclave/base/check.h"
#include "conclave/base/os/acceptor.h"
#include "conclave/base/os/resolver.h"
#include "conclave/base/os/unique_fd.h"

namespace conclave::test {

// A load balancer on loopback without health checks. It passes each new connection to the next
// member in turn, even if that member is dead, frozen or cut off.
//
// Threads: any.
class TcpBalancer {
 public:
  // `members` are endpoints on 127.0.0.1.
  explicit TcpBalancer(std::vector<std::string> members)
      : members_(std::move(members)), acceptor_(Acceptor::bind({"http", "127.0.0.1", 0}).value()) {
    CONCLAVE_CHECK(acceptor_->start([this](int, int fd) { take(UniqueFd(fd)); }),
                   "the balancer cannot listen");
  }
  ~TcpBalancer() {
    acceptor_->stop();
    close_connections();
  }
  TcpBalancer(const TcpBalancer&) = delete;
  TcpBalancer& operator=(const TcpBalancer&) = delete;

  std::string endpoint() const { return acceptor_->url().address(); }

  // The next `connections` go to this member. After them, the members take turns again.
  void prefer(std::size_t member, int connections) {
    const std::lock_guard lock(mutex_);
    next_ = member;
    repeats_ = connections - 1;
  }
  void close_connections() {
    const std::lock_guard lock(mutex_);
    for (const Link& link : links_) link.shut_down();
    links_.clear();
  }
  // Both count since the last close_connections().
  std::size_t accepted() const {
    const std::lock_guard lock(mutex_);
    return links_.size();
  }
  std::size_t open_connections() const {
    const std::lock_guard lock(mutex_);
    std::size_t open = 0;
    for (const Link& link : links_) open += link.has_ended ? 0U : 1U;
    return open;
  }

 private:
  struct Link {
    void shut_down() const {
      ::shutdown(client.get(), SHUT_RDWR);
      ::shutdown(member.get(), SHUT_RDWR);
    }
    void forward(int from, int to) {
      std::array<char, 16 << 10> bytes{};
      for (;;) {
        const ssize_t size = ::recv(from, bytes.data(), bytes.size(), 0);
        if (size <= 0) break;
        if (::send(to, bytes.data(), static_cast<std::size_t>(size), MSG_NOSIGNAL) != size) break;
      }
      has_ended = true;
      shut_down();
    }

    UniqueFd client;
    UniqueFd member;
    std::atomic<bool> has_ended = false;
    std::jthread requests;
    std::jthread replies;
  };

  void take(UniqueFd client) {
    const std::lock_guard lock(mutex_);
    const std::string& endpoint = members_[next_];
    if (repeats_-- <= 0) next_ = (next_ + 1) % members_.size();
    const auto port =
        static_cast<std::uint16_t>(std::stoi(endpoint.substr(endpoint.rfind(':') + 1)));
    const SocketAddress address = resolve_host("127.0.0.1", port, AI_NUMERICHOST).value().front();
    Link& link = links_.emplace_back();
    link.client = std::move(client);
    link.member = UniqueFd(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    // The kernel accepts connections for a frozen process, so this does not block.
    if (::connect(link.member.get(), address.get(), address.size) != 0) {
      link.has_ended = true;
      return link.shut_down();
    }
    for (const int fd : {link.client.get(), link.member.get()}) {
      const int yes = 1;
      ::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof(yes));
      ::fcntl(fd, F_SETFL, 0);
    }
    link.requests = std::jthread([&link] { link.forward(link.client.get(), link.member.get()); });
    link.replies = std::jthread([&link] { link.forward(link.member.get(), link.client.get()); });
  }

  const std::vector<std::string> members_;
  const std::unique_ptr<Acceptor> acceptor_;
  mutable std::mutex mutex_;  // guards what follows
  std::size_t next_ = 0;
  int repeats_ = 0;
  std::list<Link> links_;
};

}  // namespace conclave::test
