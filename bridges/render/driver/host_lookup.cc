#include "conclave/render/driver/host_lookup.h"

#include <chrono>
#include <condition_variable>
#include <map>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include <netdb.h>
#include <sys/socket.h>

#include "conclave/base/clock.h"
#include "conclave/base/os/resolver.h"

namespace conclave::render {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kLookupsAtOnce = 16;
constexpr auto kLookupTimeout = 2s;
constexpr auto kAnswerAge = 5s;

}  // namespace

struct HostLookup::Cache {
  struct Entry {
    bool has_address = false;
    bool is_asked = false;  // its lookup is queued or runs
    Instant answered_at = Instant::min();
  };

  std::mutex mutex;
  std::condition_variable_any changed;
  // Under `mutex`.
  std::map<std::string, Entry> entries;
  std::vector<std::string> waiting;
  std::size_t threads = 0;
  bool has_answer = false;  // to any lookup

  // Runs on a thread of its own until `waiting` is empty.
  void work() {
    std::unique_lock lock(mutex);
    while (!waiting.empty()) {
      const std::string host = std::move(waiting.back());
      waiting.pop_back();
      lock.unlock();
      // With the hints that nginx uses, so that both get the same answer.
      const auto found = resolve_host(host, 0, AI_ADDRCONFIG);
      lock.lock();
      Entry& entry = entries[host];
      entry.is_asked = false;
      entry.answered_at = BootClock::now();
      if (found || found.error().code == Errc::not_found) {
        entry.has_address = static_cast<bool>(found);
        has_answer = true;
      }
      changed.notify_all();
    }
    --threads;
  }
};

HostLookup::HostLookup(std::stop_token stop)
    : cache_(std::make_shared<Cache>()), stop_(std::move(stop)) {}

std::set<std::string> HostLookup::without_address(const std::set<std::string>& hosts, bool afresh) {
  std::unique_lock lock(cache_->mutex);
  std::erase_if(cache_->entries, [&hosts](const auto& entry) {
    return !entry.second.is_asked && !hosts.contains(entry.first);
  });
  std::vector<std::string> asked;
  for (const std::string& host : hosts) {
    Cache::Entry& entry = cache_->entries[host];
    const bool is_old =
        entry.answered_at == Instant::min() || BootClock::now() > entry.answered_at + kAnswerAge;
    if (entry.is_asked || !(is_old || afresh)) continue;
    entry.is_asked = true;
    asked.push_back(host);
  }
  cache_->waiting.insert(cache_->waiting.end(), asked.begin(), asked.end());
  for (std::size_t i = 0; i < asked.size() && cache_->threads < kLookupsAtOnce; ++i) {
    ++cache_->threads;
    std::thread([cache = cache_] { cache->work(); }).detach();
  }
  cache_->changed.wait_for(lock, stop_, kLookupTimeout, [&] {
    // The threads take the names from the back, too.
    while (!asked.empty() && !cache_->entries[asked.back()].is_asked) asked.pop_back();
    return asked.empty();
  });
  std::set<std::string> out;
  for (const std::string& host : hosts) {
    if (cache_->has_answer && !cache_->entries[host].has_address) out.insert(host);
  }
  return out;
}

}  // namespace conclave::render
