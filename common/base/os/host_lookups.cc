#include "conclave/base/os/host_lookups.h"

#include <condition_variable>
#include <cstddef>
#include <deque>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

namespace conclave {

struct HostLookups::Shared {
  static constexpr std::size_t kThreadsMax = 16;

  std::uint16_t port = 0;
  int flags = 0;
  std::mutex mutex;  // for the four below
  std::condition_variable_any answered;
  std::deque<std::string> waiting;
  std::vector<Answer> answers;
  std::size_t threads = 0;

  void work() {
    std::unique_lock lock(mutex);
    while (!waiting.empty()) {
      std::string host = std::move(waiting.front());
      waiting.pop_front();
      lock.unlock();
      auto addresses = resolve_host(host, port, flags);
      lock.lock();
      answers.push_back({std::move(host), std::move(addresses), BootClock::now()});
      answered.notify_all();
    }
    --threads;
  }
};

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
  try {
    if (shared_->threads < Shared::kThreadsMax) {
      std::thread([shared = shared_] { shared->work(); }).detach();
      ++shared_->threads;
    }
  } catch (const std::system_error& no_thread) {
    shared_->answers.push_back({host, Error{Errc::io, no_thread.what()}, BootClock::now()});
    shared_->answered.notify_all();
    return;
  }
  auto& waiting = shared_->waiting;
  waiting.insert(is_urgent ? waiting.begin() : waiting.end(), std::move(host));
}

std::vector<HostLookups::Answer> HostLookups::await_answers(Instant deadline,
                                                            const std::stop_token& stop) {
  std::unique_lock lock(shared_->mutex);
  if (const Duration left = deadline - BootClock::now(); left.count() > 0) {
    shared_->answered.wait_for(lock, stop, left, [this] { return !shared_->answers.empty(); });
  }
  return std::exchange(shared_->answers, {});
}

bool HostLookups::is_busy() const {
  const std::lock_guard lock(shared_->mutex);
  return shared_->threads > 0 || !shared_->answers.empty();
}

}  // namespace conclave
