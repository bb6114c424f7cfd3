#pragma once

#include <algorithm>
#include <iterator>
#include <stop_token>
#include <thread>

namespace conclave::locks {

// Returns the lock that a mutex's fence(), valid() and lost() report on, or null if none is held.
// This is the calling thread's newest lock in `held`. A thread without a lock gets the oldest lock
// in `held`. Otherwise it could miss that a lock was lost, once another thread has taken the mutex.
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
