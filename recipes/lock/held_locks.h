#pragma once

#include <algorithm>
#include <iterator>
#include <stop_token>
#include <thread>

namespace conclave::locks {

// Chooses the lock that a mutex's fence(), valid() and lost() report on; null if `held` is empty. A
// thread that holds locks gets its newest lock. Any other thread gets the oldest lock in `held`, so
// that it still sees a lost lock as lost after another thread has acquired the mutex.
template <class Map>
const typename Map::mapped_type* lock_in_question(const Map& held) {
  const auto [first, end] = held.equal_range(std::this_thread::get_id());
  if (first != end) return &std::prev(end)->second;
  const auto oldest =
      std::ranges::min_element(held, {}, [](const auto& one) { return one.second.fence(); });
  return oldest == held.end() ? nullptr : &oldest->second;
}

inline std::stop_token fired_token() {
  std::stop_source source;
  source.request_stop();
  return source.get_token();
}

}  // namespace conclave::locks
