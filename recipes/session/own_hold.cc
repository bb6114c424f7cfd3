#include "conclave/session/own_hold.h"

#include <algorithm>
#include <map>
#include <mutex>
#include <thread>

namespace conclave::session {
namespace {

struct ThreadHolds {
  std::mutex mutex;
  std::multimap<std::thread::id, Guard> guards;
};

// Neither thread-local nor ever destroyed, because a static object's destructor may lock or unlock.
ThreadHolds& thread_holds() {
  static ThreadHolds* const holds = new ThreadHolds;
  return *holds;
}

}  // namespace

void note_thread_hold(Guard held) {
  ThreadHolds& holds = thread_holds();
  const std::lock_guard lock(holds.mutex);
  holds.guards.emplace(std::this_thread::get_id(), std::move(held));
}

void forget_thread_hold(const std::string& key, Fence fence) {
  ThreadHolds& holds = thread_holds();
  const std::lock_guard lock(holds.mutex);
  const auto [first, end] = holds.guards.equal_range(std::this_thread::get_id());
  const auto found = std::find_if(first, end, [&](const auto& one) {
    return one.second.key() == key && one.second.fence() == fence;
  });
  if (found != end) holds.guards.erase(found);
}

std::vector<Guard> thread_holds_of(const std::vector<std::string>& names) {
  ThreadHolds& holds = thread_holds();
  const std::lock_guard lock(holds.mutex);
  std::vector<Guard> found;
  for (auto [one, end] = holds.guards.equal_range(std::this_thread::get_id()); one != end; ++one) {
    const std::string& key = one->second.key();
    if (std::ranges::contains(names, key.substr(0, key.rfind('/')))) found.push_back(one->second);
  }
  return found;
}

Error own_lock_error(const std::string& name) {
  return {Errc::refused,
          "this thread has locked " + name + ", and would wait for itself; unlock it first",
          ErrorReason::would_deadlock};
}

}  // namespace conclave::session
