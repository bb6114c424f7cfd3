// Mutex only starts and ends waits. The lock's algorithm is in ../session/turn/turn_machine.cc.
#include "conclave/lock/mutex.h"

#include <algorithm>
#include <utility>

#include "conclave/base/check.h"
#include "conclave/lock/held_locks.h"
#include "conclave/session/own_hold.h"
#include "conclave/session/session_core.h"
#include "conclave/session/turn/key_break.h"
#include "conclave/session/turn/turn.h"

namespace conclave {
namespace {

// No key has this revision. A fence of 0 would hold, since it stands for an absent key.
Guard failing_guard(const std::string& name) {
  return {name + "/", Fence{-1}};
}

}  // namespace

Mutex::Mutex(Session& session, std::string name, MutexOptions options)
    : Mutex(session, std::move(name), std::move(options), /*is_of_recipe=*/false) {}

Mutex::Mutex(Session& session, std::string name, MutexOptions options, bool is_of_recipe)
    : session_(session.source()),
      name_(std::move(name)),
      options_(std::move(options)),
      is_of_recipe_(is_of_recipe) {}

Mutex Mutex::of_recipe(Session& session, std::string name, MutexOptions options) {
  return {session, std::move(name), std::move(options), /*is_of_recipe=*/true};
}

session::TurnConfig Mutex::turn_config() const {
  session::TurnConfig config = session::lock_config({name_}, options_.label, /*shared=*/false);
  config.is_of_recipe = is_of_recipe_;
  return config;
}

Result<Lock> Mutex::acquire(std::stop_token stop) {
  AcquireOptions options;
  options.stop = std::move(stop);
  return acquire(options);
}

Result<Lock> Mutex::acquire(const AcquireOptions& options) {
  auto turn = session::wait_for_turn(session_, turn_config(), options);
  if (!turn) return turn.error();
  return Lock(*std::move(turn));
}

void Mutex::async_acquire(AsyncOptions options, Handler<Lock> done) {
  session::async_wait_for_turn(
      session_, turn_config(), std::move(options),
      session::with_handle(std::move(done), [](auto turn) { return Lock(std::move(turn)); }));
}

Result<Lock> Mutex::try_acquire() {
  auto turn = session::try_turn(session_, turn_config());
  if (!turn) return turn.error();
  return Lock(*std::move(turn));
}

Result<Lock> Mutex::try_acquire_until(Instant deadline, std::stop_token stop) {
  if (deadline <= session_->executor().now()) return try_acquire();
  AcquireOptions options;
  options.stop = std::move(stop);
  options.deadline = deadline;
  return acquire(options);
}

Result<Lock> Mutex::try_acquire_for(Timeout timeout, std::stop_token stop) {
  return try_acquire_until(timeout.deadline_from(session_->executor().now()), std::move(stop));
}

bool Mutex::is_locked_here() const {
  const std::lock_guard guard(mutex_);
  return held_.contains(std::this_thread::get_id());
}

void Mutex::hold(Lock lock) {
  session::note_thread_hold(lock.guard());
  const std::lock_guard guard(mutex_);
  held_.emplace(std::this_thread::get_id(), std::move(lock));
}

// A thread has one entry in `held_`, so it has to unlock first even if it has lost the lock.
void Mutex::lock() {
  if (is_locked_here()) throw Failure(session::own_lock_error(name_));
  hold(acquire().value());
}

bool Mutex::try_lock() {
  return lock_for(Duration(0));
}

bool Mutex::lock_for(Timeout timeout) {
  if (is_locked_here()) return false;
  Result<Lock> lock = try_acquire_for(timeout);
  if (lock) {
    hold(*std::move(lock));
    return true;
  }
  const Errc code = lock.error().code;
  if (code == Errc::would_block || code == Errc::timed_out) return false;
  throw Failure(lock.error());
}

void Mutex::unlock() noexcept {
  // Its destructor releases the lock, after the mutex.
  std::map<std::thread::id, Lock>::node_type released;
  const std::lock_guard guard(mutex_);
  released = held_.extract(std::this_thread::get_id());
  CONCLAVE_CHECK(released, "unlock() by a thread that has not locked");
  session::forget_thread_hold(released.mapped().key(), released.mapped().fence());
}

Fence Mutex::fence() const {
  const std::lock_guard guard(mutex_);
  const auto* lock = locks::lock_in_question(held_);
  return lock != nullptr ? lock->fence() : Fence();
}
bool Mutex::valid() const {
  const std::lock_guard guard(mutex_);
  const auto* lock = locks::lock_in_question(held_);
  return lock != nullptr && lock->valid();
}
std::stop_token Mutex::lost() const {
  const std::lock_guard guard(mutex_);
  const auto* lock = locks::lock_in_question(held_);
  return lock != nullptr ? lock->lost() : locks::fired_token();
}
// A former holder must not write with the authority of the next one.
Guard Mutex::guard() const {
  const std::lock_guard guard(mutex_);
  const auto own = held_.find(std::this_thread::get_id());
  return own != held_.end() ? own->second.guard() : failing_guard(name_);
}
GuardedTxn Mutex::txn() const {
  const std::lock_guard guard(mutex_);
  const auto own = held_.find(std::this_thread::get_id());
  return own != held_.end() ? own->second.txn()
                            : GuardedTxn(session_->latest()->store(), failing_guard(name_));
}

Result<QueueState> Mutex::list(Store& store, const std::string& name) {
  return session::read_queue_state(store, name);
}

Result<void> Mutex::break_holder(Store& store, const std::string& name, Fence holder,
                                 const BreakOptions& options) {
  return session::break_holder(store, name, holder, options);
}

}  // namespace conclave
