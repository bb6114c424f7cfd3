#pragma once

#include <charconv>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

namespace conclave::lease {

// Counts the holders of locks and leaderships, and the clients that wait for one. A client waits
// with a key <name>/<lease in hex> that is attached to that lease. The keys of Conclave's own
// clients have a suffix after the lease, and a detached lock's has moved to another lease.
class LockQueues {
 public:
  void attached(std::int64_t lease, std::string_view key) {
    if (const std::string_view name = name_in(lease, key); !name.empty()) {
      ++contenders_;
      const auto queue = queues_.find(name);
      queue != queues_.end() ? void(++queue->second) : void(queues_.emplace(name, 1));
    }
  }
  void detached(std::int64_t lease, std::string_view key) {
    const auto queue = queues_.find(name_in(lease, key));
    if (queue == queues_.end()) return;
    --contenders_;
    if (--queue->second == 0) queues_.erase(queue);
  }

  std::size_t held() const { return queues_.size(); }
  std::size_t waiting() const { return contenders_ - queues_.size(); }

 private:
  // Empty if it is another kind of key.
  static std::string_view name_in(std::int64_t lease, std::string_view key) {
    const std::size_t slash = key.rfind('/');
    if (slash == std::string_view::npos || slash == 0) return {};
    std::uint64_t number = 0;
    const auto read = std::from_chars(key.data() + slash + 1, key.data() + key.size(), number, 16);
    const bool is_contender =
        read.ec == std::errc() &&
        (number == static_cast<std::uint64_t>(lease) ||
         key.substr(static_cast<std::size_t>(read.ptr - key.data())).starts_with("+lock-"));
    return is_contender ? key.substr(0, slash) : std::string_view();
  }

  std::map<std::string, std::size_t, std::less<>> queues_;  // by name: its contenders
  std::size_t contenders_ = 0;
};

}  // namespace conclave::lease
