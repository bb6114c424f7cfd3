// A mutex only starts and ends waits. The lock's algorithm is in ../session/turn/turn_machine.cc.
#include "conclave/lock/basic_mutex.h"

#include <algorithm>
#include <iterator>

#include "conclave/base/check.h"
#include "conclave/lock/multi_mutex.h"
#include "conclave/lock/shared_mutex.h"
#include "conclave/session/own_hold.h"
#include "conclave/session/turn/turn.h"

namespace conclave::locks {
namespace {

session::TurnConfig turn_config(const Request& request) {
  session::TurnConfig config =
      session::lock_config(request.names, request.label, request.is_shared);
  config.is_of_recipe = request.is_of_recipe;
  return config;
}

// No key has revision -1. Fence 0 would not do: its compare succeeds if the key is absent.
Guard failing_guard(const std::string& name) {
  return {name + "/", Fence{-1}};
}

}  // namespace

template <class Handle>
Handle Acquirable<Handle>::handle_of(std::shared_ptr<session::Claim> turn, const Request& request) {
  if constexpr (std::same_as<Handle, MultiLock>) {
    return {std::move(turn), request.names};
  } else if constexpr (std::same_as<Handle, ReadWriteLock>) {
    return {std::move(turn), request.is_shared};
  } else {
    return {std::move(turn), nullptr};
  }
}

template <class Handle>
Result<Handle> Acquirable<Handle>::take(const AcquireOptions* options) {
  const auto queue_up = [&] {
    return options != nullptr ? session::wait_for_turn(session_, turn_config(request_), *options)
                              : session::try_turn(session_, turn_config(request_));
  };
  if constexpr (std::same_as<Handle, Lock>) {
    // If a stop was requested, queue_up() fails at once, even if this thread holds the lock.
    if (request_.is_recursive && (options == nullptr || !options->stop.stop_requested())) {
      const auto level = session::Level::enter(session_, request_.names.front(), queue_up);
      if (!level) return level.error();
      return Lock((*level)->claim(), *level);
    }
  }
  auto turn = queue_up();
  if (!turn) return turn.error();
  return handle_of(*std::move(turn), request_);
}

template <class Handle>
void Acquirable<Handle>::async_acquire(AsyncOptions options, Handler<Handle> done) {
  auto make = [request = request_](auto turn) { return handle_of(std::move(turn), request); };
  session::async_wait_for_turn(session_, turn_config(request_), std::move(options),
                               session::with_handle(std::move(done), std::move(make)));
}

template <class Handle>
Result<Handle> Acquirable<Handle>::try_acquire_until(Instant deadline,
                                                     const std::stop_token& stop) {
  if (deadline <= session_->executor().now()) return try_acquire();
  return acquire({.stop = stop, .deadline = deadline});
}

template <class Handle>
Result<Handle> Acquirable<Handle>::try_acquire_for(Timeout timeout, const std::stop_token& stop) {
  return try_acquire_until(timeout.deadline_from(session_->executor().now()), stop);
}

// A thread has to unlock a plain Mutex before it locks it again, even if it has lost the lock.
template <class Handle>
bool Lockable<Handle>::must_unlock_first() const {
  const std::lock_guard guard(mutex_);
  return std::same_as<Handle, Lock> && !this->request_.is_recursive && own_lock() != nullptr;
}

template <class Handle>
void Lockable<Handle>::lock() {
  if (must_unlock_first()) throw Failure(session::own_lock_error(name()));
  hold(this->acquire().value());
}

template <class Handle>
bool Lockable<Handle>::try_lock_for(Timeout timeout) {
  return !must_unlock_first() && hold(this->try_acquire_for(timeout));
}

template <class Handle>
bool Lockable<Handle>::hold(Result<Handle> lock) {
  if (!lock) {
    const Errc code = lock.error().code;
    if (code == Errc::would_block || code == Errc::timed_out) return false;
    throw Failure(lock.error());
  }
  // Level::enter() has already recorded a recursive lock as held by this thread.
  if (!this->request_.is_recursive) session::note_thread_hold(name(), lock->guard());
  const std::lock_guard guard(mutex_);
  held_.emplace(std::this_thread::get_id(), *std::move(lock));
  return true;
}

template <class Handle>
void Lockable<Handle>::unlock() noexcept {
  // Declared before `guard`, so that the blocking release runs after mutex_ has been unlocked.
  typename decltype(held_)::node_type released;
  const std::lock_guard guard(mutex_);
  CONCLAVE_CHECK(own_lock(), "unlock() by a thread that has not locked");
  released = held_.extract(std::prev(held_.upper_bound(std::this_thread::get_id())));
  // The user may have moved the lock out of held(), which leaves the fence 0 and no key.
  const Handle& lock = released.mapped();
  if (!this->request_.is_recursive && lock.fence() != Fence())
    session::forget_thread_hold(name(), lock.guard());
}

template <class Handle>
Handle& Lockable<Handle>::held() {
  const std::lock_guard guard(mutex_);
  CONCLAVE_CHECK(own_lock(), "only for a thread that has locked the mutex with one of std's calls");
  return std::prev(held_.upper_bound(std::this_thread::get_id()))->second;
}

template <class Handle>
const Handle* Lockable<Handle>::own_lock() const {
  const auto [first, end] = held_.equal_range(std::this_thread::get_id());
  return first != end ? &std::prev(end)->second : nullptr;
}

// If this thread holds no lock, returns the oldest lock. A lost lock then still appears as lost
// after another thread has acquired the mutex.
template <class Handle>
const Handle* Lockable<Handle>::lock_in_question() const {
  if (const Handle* own = own_lock()) return own;
  const auto oldest =
      std::ranges::min_element(held_, {}, [](const auto& one) { return one.second.fence(); });
  return oldest == held_.end() ? nullptr : &oldest->second;
}

template <class Handle>
Fence Lockable<Handle>::fence() const {
  const std::lock_guard guard(mutex_);
  const Handle* lock = lock_in_question();
  return lock != nullptr ? lock->fence() : Fence();
}

template <class Handle>
bool Lockable<Handle>::valid() const {
  const std::lock_guard guard(mutex_);
  const Handle* lock = lock_in_question();
  return lock != nullptr && lock->valid();
}

template <class Handle>
std::stop_token Lockable<Handle>::lost() const {
  const std::lock_guard guard(mutex_);
  if (const Handle* lock = lock_in_question()) return lock->lost();
  std::stop_source fired;
  fired.request_stop();
  return fired.get_token();
}

// Only the locking thread gets a valid guard, so a former holder cannot use the next holder's.
template <class Handle>
Guard Lockable<Handle>::guard() const {
  const std::lock_guard guard(mutex_);
  const Handle* own = own_lock();
  return own != nullptr ? own->guard() : failing_guard(name());
}

template <class Handle>
GuardedTxn Lockable<Handle>::txn() const {
  const std::lock_guard guard(mutex_);
  if (const Handle* own = own_lock()) return own->txn();
  return {this->session_->latest()->store(), failing_guard(name())};
}

template class Acquirable<Lock>;
template class Acquirable<MultiLock>;
template class Acquirable<ReadWriteLock>;
template class Lockable<Lock>;
template class Lockable<ReadWriteLock>;

}  // namespace conclave::locks
