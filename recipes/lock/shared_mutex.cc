#include "conclave/lock/shared_mutex.h"

#include <iterator>

#include "conclave/base/check.h"
#include "conclave/lock/held_locks.h"
#include "conclave/lock/lock_token.h"
#include "conclave/session/own_hold.h"
#include "conclave/session/turn/turn.h"

namespace conclave {

Guard ReadWriteLock::guard() const {
  return shared_ ? Holding::guard() : guard_while_unchanged();
}

GuardedTxn ReadWriteLock::txn() const {
  return attach({store(), guard()});
}

Result<void> ReadWriteLock::downgrade(Timeout timeout) {
  shared_ = true;
  if (!valid()) return Error{Errc::not_held, "the lock is not held any more"};
  note_downgrade();
  const Result<Instant> done = locks::token_call(
      store(), {.verb = locks::TokenRequest::Verb::downgrade, .held = guard()}, timeout);
  return done ? Result<void>() : done.error();
}

SharedMutex::SharedMutex(Session& session, std::string name, MutexOptions options)
    : session_(session.source()), name_(std::move(name)), options_(std::move(options)) {}

Result<ReadWriteLock> SharedMutex::take(bool shared, const AcquireOptions* options) {
  session::TurnConfig config = session::lock_config({name_}, options_.label, shared);
  auto turn = options == nullptr ? session::try_turn(session_, std::move(config))
                                 : session::wait_for_turn(session_, std::move(config), *options);
  if (!turn) return turn.error();
  return ReadWriteLock(*std::move(turn), shared);
}

void SharedMutex::take_async(bool shared, AsyncOptions options, Handler<ReadWriteLock> done) {
  session::async_wait_for_turn(
      session_, session::lock_config({name_}, options_.label, shared), std::move(options),
      session::with_handle(std::move(done),
                           [shared](auto turn) { return ReadWriteLock(std::move(turn), shared); }));
}

Result<ReadWriteLock> SharedMutex::acquire(std::stop_token stop) {
  return acquire(AcquireOptions{.stop = std::move(stop)});
}
Result<ReadWriteLock> SharedMutex::acquire(const AcquireOptions& options) {
  return take(false, &options);
}
Result<ReadWriteLock> SharedMutex::try_acquire() {
  return take(false, nullptr);
}
void SharedMutex::async_acquire(AsyncOptions options, Handler<ReadWriteLock> done) {
  take_async(false, std::move(options), std::move(done));
}

Result<ReadWriteLock> SharedMutex::acquire_shared(std::stop_token stop) {
  return acquire_shared(AcquireOptions{.stop = std::move(stop)});
}
Result<ReadWriteLock> SharedMutex::acquire_shared(const AcquireOptions& options) {
  return take(true, &options);
}
Result<ReadWriteLock> SharedMutex::try_acquire_shared() {
  return take(true, nullptr);
}
void SharedMutex::async_acquire_shared(AsyncOptions options, Handler<ReadWriteLock> done) {
  take_async(true, std::move(options), std::move(done));
}

void SharedMutex::hold(ReadWriteLock lock) {
  session::note_thread_hold(lock.guard());
  const std::lock_guard guard(mutex_);
  held_.emplace(std::this_thread::get_id(), std::move(lock));
}

void SharedMutex::lock() {
  hold(acquire().value());
}

void SharedMutex::lock_shared() {
  hold(acquire_shared().value());
}

bool SharedMutex::lock_for(bool shared, Timeout timeout) {
  const AcquireOptions options{.deadline = timeout.deadline_from(session_->executor().now())};
  Result<ReadWriteLock> lock = take(shared, timeout.length() > Duration(0) ? &options : nullptr);
  if (lock) {
    hold(*std::move(lock));
    return true;
  }
  const Errc code = lock.error().code;
  if (code == Errc::would_block || code == Errc::timed_out) return false;
  throw Failure(lock.error());
}

void SharedMutex::unlock() noexcept {
  // Declared before `guard`, so that the blocking release runs after mutex_ has been unlocked.
  decltype(held_)::node_type released;
  const std::lock_guard guard(mutex_);
  const auto [first, end] = held_.equal_range(std::this_thread::get_id());
  CONCLAVE_CHECK(first != end, "unlock() by a thread that has not locked");
  released = held_.extract(std::prev(end));
  // The user may have moved the lock out of held(), which leaves the fence 0 and no key.
  if (const ReadWriteLock& lock = released.mapped(); lock.fence() != Fence())
    session::forget_thread_hold(lock.key(), lock.fence());
}

Fence SharedMutex::fence() const {
  const std::lock_guard guard(mutex_);
  const auto* lock = locks::lock_in_question(held_);
  return lock != nullptr ? lock->fence() : Fence();
}
bool SharedMutex::valid() const {
  const std::lock_guard guard(mutex_);
  const auto* lock = locks::lock_in_question(held_);
  return lock != nullptr && lock->valid();
}
std::stop_token SharedMutex::lost() const {
  const std::lock_guard guard(mutex_);
  const auto* lock = locks::lock_in_question(held_);
  return lock != nullptr ? lock->lost() : locks::fired_token();
}

ReadWriteLock& SharedMutex::held() {
  const std::lock_guard guard(mutex_);
  const auto [first, end] = held_.equal_range(std::this_thread::get_id());
  CONCLAVE_CHECK(first != end,
                 "only for a thread that has locked the mutex with one of std's calls");
  return std::prev(end)->second;
}

}  // namespace conclave
