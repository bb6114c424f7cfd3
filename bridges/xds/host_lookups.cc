#include "conclave/xds/host_lookups.h"

#include <array>
#include <deque>
#include <mutex>
#include <set>
#include <thread>

#include <netdb.h>

#include "conclave/base/os/resolver.h"

namespace conclave::xds {
namespace {

constexpr std::size_t kLookupThreadsMax = 16;

// Name servers rotate their answers; the choice must not follow them.
Result<std::string> lowest_ip_of(const std::string& host) {
  const auto found = resolve_host(host, 0);
  if (!found) return found.error();
  std::set<std::pair<bool, std::string>> ips;
  for (const SocketAddress& address : *found) {
    std::array<char, NI_MAXHOST> text{};
    if (::getnameinfo(address.get(), address.size, text.data(), text.size(), nullptr, 0,
                      NI_NUMERICHOST) == 0) {
      ips.emplace(address.family() != AF_INET, text.data());
    }
  }
  if (ips.empty()) return Error{Errc::not_found, "it has no IP address"};
  return ips.begin()->second;
}

}  // namespace

struct HostLookups::Shared {
  std::mutex mutex;
  std::deque<std::string> waiting;
  std::vector<Answer> answers;
  std::size_t threads = 0;

  void work() {
    std::unique_lock lock(mutex);
    while (!waiting.empty()) {
      std::string host = std::move(waiting.front());
      waiting.pop_front();
      lock.unlock();
      Result<std::string> ip = lowest_ip_of(host);
      lock.lock();
      answers.emplace_back(std::move(host), std::move(ip));
    }
    --threads;
  }
};

HostLookups::HostLookups() : shared_(std::make_shared<Shared>()) {}

HostLookups::~HostLookups() {
  const std::lock_guard lock(shared_->mutex);
  shared_->waiting.clear();
}

void HostLookups::ask(Lookup lookup) {
  const std::lock_guard lock(shared_->mutex);
  auto& waiting = shared_->waiting;
  waiting.insert(lookup.is_first ? waiting.begin() : waiting.end(), std::move(lookup.host));
  if (shared_->threads >= kLookupThreadsMax) return;
  ++shared_->threads;
  std::thread([shared = shared_] { shared->work(); }).detach();
}

std::vector<HostLookups::Answer> HostLookups::take_answers() {
  const std::lock_guard lock(shared_->mutex);
  return std::exchange(shared_->answers, {});
}

bool HostLookups::is_busy() const {
  const std::lock_guard lock(shared_->mutex);
  return shared_->threads > 0 || !shared_->answers.empty();
}

}  // namespace conclave::xds
