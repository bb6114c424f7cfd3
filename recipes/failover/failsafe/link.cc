#include "conclave/failover/failsafe/link.h"

#include <array>
#include <atomic>
#include <cerrno>
#include <stop_token>
#include <system_error>
#include <thread>
#include <utility>

#include <netdb.h>
#include <openssl/rand.h>
#include <poll.h>
#include <sys/socket.h>

#include "conclave/base/os/resolver.h"
#include "conclave/base/os/resources.h"
#include "conclave/base/os/signal_mask.h"
#include "conclave/base/os/stop.h"
#include "conclave/base/os/unique_fd.h"
#include "conclave/base/text/url.h"

namespace conclave::election {
namespace {

// Datagrams beyond this backlog are dropped, so that a flood cannot delay the lease's renewals.
constexpr int kWaitingDatagramsMax = 256;

class UdpLink final : public FailsafeLink {
 public:
  UdpLink(UniqueFd socket, std::string address, std::string seed)
      : socket_(std::move(socket)),
        address_(std::move(address)),
        seed_(std::move(seed)),
        thread_(thread_without_signals<std::jthread>(
            [this](const std::stop_token& stop) { listen(stop); })) {}

  std::string address() const override { return address_; }
  std::string seed() const override { return seed_; }

  void start(Executor& executor, std::function<void(const std::string&)> receive) override {
    receive_ = std::move(receive);
    executor_ = &executor;
  }

  // Errors are ignored, because the protocol tolerates lost datagrams.
  void send(const Datagram& datagram) override {
    const Result<Url> url = parse_url("http://" + datagram.to);
    if (!url) return;
    const auto found = resolve_host(url->host, url->port, AI_NUMERICHOST);
    if (!found) return;
    ::sendto(socket_.get(), datagram.bytes.data(), datagram.bytes.size(), 0, found->front().get(),
             found->front().size);
  }

 private:
  // The constructor starts this thread, because start() cannot report a failure to create it.
  void listen(const std::stop_token& stop) const {
    const StopEvent stopped(stop);
    const auto waiting = std::make_shared<std::atomic<int>>(0);
    while (!stop.stop_requested()) {
      std::array<pollfd, 2> events{{{socket_.get(), POLLIN, 0}, {stopped.fd(), POLLIN, 0}}};
      ::poll(events.data(), events.size(), stopped.fd() < 0 ? 100 : -1);
      std::string bytes(FailsafeMessage::kBytes, '\0');
      const ssize_t size = ::recv(socket_.get(), bytes.data(), bytes.size(), MSG_TRUNC);
      Executor* const executor = executor_;
      if (!executor || size != std::ssize(bytes) || *waiting >= kWaitingDatagramsMax) continue;
      ++*waiting;
      executor->post([waiting, receive = receive_, bytes = std::move(bytes)] {
        --*waiting;
        receive(bytes);
      });
    }
  }

  UniqueFd socket_;
  std::string address_;
  std::string seed_;
  std::function<void(const std::string&)> receive_;
  std::atomic<Executor*> executor_ = nullptr;  // set after receive_
  std::jthread thread_;
};

}  // namespace

Result<std::unique_ptr<FailsafeLink>> listen_for_failsafe(const std::string& address) {
  const std::string what = "the failsafe address " + address;
  Result<Url> url = parse_url("http://" + address);
  if (!url || url->port == 0) return Error{Errc::invalid_argument, what + " is not HOST:PORT"};
  const auto found = resolve_host(url->host, url->port);
  if (!found) return Error{Errc::io, what + ": " + found.error().message};
  const SocketAddress& own = found->front();
  url->host = own.ip();
  if (is_wildcard_host(url->host)) {
    return Error{Errc::invalid_argument,
                 what + " must be one at which the other candidates reach this machine"};
  }
  UniqueFd socket(::socket(own.family(), SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!socket.valid() || ::bind(socket.get(), own.get(), own.size) != 0) {
    const std::error_code cause(errno, std::generic_category());
    return Error{Errc::io, "cannot listen on " + what + ": " + cause.message()};
  }
  std::array<unsigned char, 32> seed{};
  if (::RAND_bytes(seed.data(), seed.size()) != 1) {
    return Error{Errc::io, "the system has no random bytes for the failsafe mode's secret"};
  }
  std::unique_ptr<FailsafeLink> link;
  const Result<void> started = try_to_start([&] {
    link = std::make_unique<UdpLink>(std::move(socket), url->address(),
                                     std::string(seed.begin(), seed.end()));
  });
  if (!started) return started.error();
  return link;
}

}  // namespace conclave::election
