#include "conclave/session/own_hold.h"

#include <algorithm>
#include <mutex>

#include "conclave/session/session_source.h"
#include "conclave/session/turn/claim.h"

namespace conclave::session {
namespace {

struct ThreadHolds {
  std::mutex mutex;
  ThreadHoldMap all;
};

// Neither thread-local nor ever destroyed, because a static object's destructor may lock or unlock.
ThreadHolds& thread_holds() {
  static ThreadHolds* const holds = new ThreadHolds;
  return *holds;
}

// A new thread may reuse the std::thread::id of an ended thread, but must not inherit its locks.
ThreadHoldMap::key_type own_hold_key(const std::string& name) {
  static std::atomic<std::uint64_t> threads = 0;
  thread_local const std::uint64_t number = ++threads;
  return {number, name};
}

}  // namespace

void note_thread_hold(const std::string& name, Guard held) {
  ThreadHolds& holds = thread_holds();
  const std::lock_guard lock(holds.mutex);
  holds.all.emplace(own_hold_key(name), ThreadHold{.guard = std::move(held)});
}

void forget_thread_hold(const std::string& name, const Guard& held) {
  ThreadHolds& holds = thread_holds();
  const std::lock_guard lock(holds.mutex);
  const auto [first, end] = holds.all.equal_range(own_hold_key(name));
  const auto found = std::find_if(first, end, [&](const auto& one) {
    return one.second.guard.key() == held.key() && one.second.guard.fence() == held.fence();
  });
  if (found != end) holds.all.erase(found);
}

std::vector<Guard> thread_holds_of(const std::vector<std::string>& names) {
  ThreadHolds& holds = thread_holds();
  const std::lock_guard lock(holds.mutex);
  std::vector<Guard> found;
  for (const std::string& name : names) {
    for (auto [one, end] = holds.all.equal_range(own_hold_key(name)); one != end; ++one)
      found.push_back(one->second.guard);
  }
  return found;
}

Result<std::shared_ptr<Level>> Level::enter(
    const std::shared_ptr<SessionSource>& source, const std::string& name,
    const std::function<Result<std::shared_ptr<Claim>>()>& queue_up) {
  if (!source->executor().runs_here()) return forked_child_error();
  ThreadHolds& holds = thread_holds();
  const ThreadHoldMap::key_type key = own_hold_key(name);
  std::unique_lock lock(holds.mutex);
  for (auto [one, end] = holds.all.equal_range(key); one != end; ++one) {
    if (one->second.source != source) continue;
    if (std::optional<Error> loss = one->second.claim->why_lost()) return *std::move(loss);
    return std::make_shared<Level>(one);
  }
  lock.unlock();
  const Result<std::shared_ptr<Claim>> turn = queue_up();
  if (!turn) return turn.error();
  lock.lock();
  return std::make_shared<Level>(
      holds.all.emplace(key, ThreadHold{(*turn)->guard(), source, *turn}));
}

Level::Level(ThreadHoldMap::iterator hold) : hold_(hold), claim_(hold->second.claim) {
  ++hold->second.levels;
}

bool Level::leave() {
  // In a forked child, a thread that exists only in the parent may have locked the mutex.
  const Executor& executor = claim_->executor();
  if (!executor.runs_here() && !executor.shutdown_token().stop_requested()) return false;
  ThreadHolds& holds = thread_holds();
  ThreadHoldMap::node_type ended;  // destroyed after the mutex has been unlocked
  const std::lock_guard lock(holds.mutex);
  if (!has_left_.exchange(true)) {
    was_last_ = --hold_->second.levels == 0;
    if (was_last_) ended = holds.all.extract(hold_);
  }
  return !was_last_;
}

Error own_lock_error(const std::string& name) {
  return {Errc::refused,
          "this thread has locked " + name + ", and would wait for itself; unlock it first",
          ErrorReason::would_deadlock};
}

}  // namespace conclave::session
