#include "conclave/base/os/host_lookups.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <deque>
#include <mutex>
#include <thread>
#include <utility>

#include "conclave/base/os/condition_variable.h"
#include "conclave/base/os/resolver.h"
#include "conclave/base/os/resources.h"

namespace conclave {

struct HostLookups::Shared {
  static constexpr std::size_t kThreadsMax = 16;
  static constexpr std::chrono::milliseconds kIpv6Timeout{500};

  std::uint16_t port = 0;
  int flags = 0;
  std::mutex mutex;  // for the five below
  StoppableConditionVariable answered;
  std::deque<std::string> waiting;
  std::vector<Answer> answers;
  std::size_t threads = 0;
  std::size_t unanswered = 0;

  // Some name servers drop IPv6 queries, and the C library then withholds the IPv4 addresses for
  // many seconds. So if a lookup is slow, a second lookup (`rival`) asks only for IPv4 addresses.
  void look_up(const std::string& host) {
    bool is_answered = false;  // under mutex
    const auto answer = [&](Result<std::vector<SocketAddress>> addresses) {
      const std::lock_guard lock(mutex);
      // A late answer counts too if it adds IPv6 addresses, which may be the only reachable ones.
      const bool has_ipv6 =
          addresses && std::ranges::count(*addresses, AF_INET6, &SocketAddress::family) > 0;
      if (is_answered && !has_ipv6) return;
      if (!std::exchange(is_answered, true)) --unanswered;
      answers.push_back({host, std::move(addresses), BootClock::now()});
      answered.notify_all();
    };
    std::jthread rival;
    // If the thread cannot start, do without the second lookup.
    static_cast<void>(try_to_start([&] {
      rival = std::jthread([&] {
        std::unique_lock lock(mutex);
        if (answered.wait_for(lock, {}, kIpv6Timeout, [&] { return is_answered; })) return;
        lock.unlock();
        if (auto addresses = resolve_ipv4_host(host, port, flags)) answer(std::move(addresses));
      });
    }));
    answer(resolve_host(host, port, flags));
  }

  void work() {
    std::unique_lock lock(mutex);
    while (!waiting.empty()) {
      const std::string host = std::move(waiting.front());
      waiting.pop_front();
      lock.unlock();
      look_up(host);
      lock.lock();
    }
    --threads;
  }
};

Result<std::string> HostLookups::Answer::lowest_ip() const {
  if (!addresses) return addresses.error();
  if (addresses->empty()) return Error{Errc::not_found, "it has no IP address"};
  const auto rank = [](const SocketAddress& one) {
    return std::pair(one.family() != AF_INET, one.ip());
  };
  return std::ranges::min(*addresses, {}, rank).ip();
}

HostLookups::HostLookups(std::uint16_t port, int flags) : shared_(std::make_shared<Shared>()) {
  shared_->port = port;
  shared_->flags = flags;
}

HostLookups::~HostLookups() {
  const std::lock_guard lock(shared_->mutex);
  shared_->waiting.clear();
}

void HostLookups::ask(std::string host, bool is_urgent) {
  const std::lock_guard lock(shared_->mutex);
  const Result<void> started = try_to_start([this] {
    if (shared_->threads >= Shared::kThreadsMax) return;
    std::thread([shared = shared_] { shared->work(); }).detach();
    ++shared_->threads;
  });
  if (!started) {
    shared_->answers.push_back({host, started.error(), BootClock::now()});
    shared_->answered.notify_all();
    return;
  }
  ++shared_->unanswered;
  auto& waiting = shared_->waiting;
  waiting.insert(is_urgent ? waiting.begin() : waiting.end(), std::move(host));
}

std::vector<HostLookups::Answer> HostLookups::await_responses(Instant deadline,
                                                              const std::stop_token& stop) {
  std::unique_lock lock(shared_->mutex);
  if (const Duration left = deadline - BootClock::now(); left.count() > 0) {
    shared_->answered.wait_for(lock, stop, left, [this] { return !shared_->answers.empty(); });
  }
  return std::exchange(shared_->answers, {});
}

bool HostLookups::is_busy() const {
  const std::lock_guard lock(shared_->mutex);
  return shared_->unanswered > 0 || !shared_->answers.empty();
}

}  // namespace conclave
