// Decides which thread drives the replica, and when that thread sleeps.
#include <utility>

#include "conclave/node/core_thread.h"

namespace conclave::server {

using std::chrono::steady_clock;

// Wakes the thread that drives the replica, if it sleeps. A thread that is driving checks the
// queues again before it sleeps, and an attached thread drives after it has submitted: neither
// needs to be woken.
void CoreThread::wake_driver() {
  if (driven_ || sync_here_ != 0) return;
  if (attached_ == std::thread::id()) {
    changed_.notify_all();
  } else if (attached_ != std::this_thread::get_id()) {
    host_->wake();
  }
}

void CoreThread::lend_inbox(bool is_lent) {
  if (inbox_ == nullptr || host_ == nullptr || !host_->watch) return;
  host_->watch(inbox_->descriptor(), is_lent);
  inbox_->set_lent(is_lent);
}

// The packets become events, which the next drive() finds without being woken.
void CoreThread::take_input() {
  std::shared_ptr<transport::Inbox> inbox;
  {
    const std::lock_guard guard(mutex_);
    inbox = inbox_;
  }
  if (inbox != nullptr) inbox->receive();
}

void CoreThread::attach(Host host) {
  std::unique_lock lock(mutex_);
  ++attaching_;
  changed_.wait(lock, [this] { return !driven_ || ending_; });
  --attaching_;
  if (ending_) return;
  attached_ = std::this_thread::get_id();
  lend_inbox(false);
  host_ = std::make_shared<const Host>(std::move(host));
  lend_inbox(true);
}

void CoreThread::detach() {
  const std::lock_guard guard(mutex_);
  attached_ = {};
  lend_inbox(false);
  host_.reset();
  changed_.notify_all();
}

steady_clock::time_point CoreThread::drive() {
  std::shared_ptr<const Host> host;
  {
    const std::lock_guard guard(mutex_);
    if (attached_ != std::this_thread::get_id()) return steady_clock::time_point::max();
    if (submissions_.empty() && events_.empty() && steady_clock::now() < next_step_) {
      return next_step_;
    }
    driven_ = true;
    host = host_;
  }
  has_answered_ = false;
  step();
  const Sync sync = sync_here(*host);
  if (sync == Sync::replaced) return steady_clock::time_point::max();
  if (sync == Sync::done) step();
  write_log();
  let_go();
  const std::lock_guard guard(mutex_);
  return submissions_.empty() && events_.empty() ? next_step_ : steady_clock::time_point();
}

// A single request spends most of its time waiting for threads to wake each other. So, if the disk
// is fast, this thread syncs the log itself. Meanwhile it does not own the replica: if the disk
// hangs, another thread can take over.
CoreThread::Sync CoreThread::sync_here(const Host& host) {
  if (failure_ || disk_order_.is_installing() || has_several_calls() || !disk_order_.wants_sync() ||
      !log_thread_->try_begin_here()) {
    return Sync::none;
  }
  const std::vector<replica::Output::LogWrite> writes = disk_order_.take_log_writes(false);
  if (has_answered_ && host.flush) host.flush();  // or they would wait for this sync
  std::uint64_t number = 0;
  {
    const std::lock_guard guard(mutex_);
    sync_here_ = number = ++syncs_here_;
    driven_ = false;
    if (attaching_ > 0) changed_.notify_all();
  }
  const std::optional<std::uint64_t> persisted = log_thread_->write_here(writes);
  bool is_replaced = false;
  {
    const std::lock_guard guard(mutex_);
    if (sync_here_ == number) sync_here_ = 0;
    is_replaced = attached_ != std::this_thread::get_id();
    if (!is_replaced) driven_ = true;
  }
  if (is_replaced) {
    if (persisted) post([this, ready = *persisted] { log_persisted(ready); });
    return Sync::replaced;
  }
  if (persisted) log_persisted(*persisted);
  return persisted ? Sync::done : Sync::none;
}

void CoreThread::wait_for_work() {
  std::unique_lock lock(mutex_);
  for (;;) {
    if (driven_ || attached_ != std::thread::id()) {
      await_host(lock);
    } else if (!submissions_.empty() || !events_.empty() || next_step_ <= steady_clock::now()) {
      driven_ = true;
      return;
    } else {
      const auto until = next_step_;
      changed_.wait_until(lock, until);
    }
  }
}

// The core thread acts as a watchdog while a front's thread drives. A sync that lasts over 50 ms
// blocks all reads and heartbeats, so the core thread then asks the front for a replacement thread.
void CoreThread::await_host(std::unique_lock<std::mutex>& lock) {
  constexpr std::chrono::milliseconds kLook{50};
  const std::uint64_t seen = sync_here_;
  changed_.wait_for(lock, kLook);
  if (seen == 0 || sync_here_ != seen || host_ == nullptr) return;
  sync_here_ = 0;
  const std::shared_ptr<const Host> host = host_;
  lock.unlock();
  host->replace();
  lock.lock();
}

// Releases the replica, and sets the latest time at which it must be driven again.
void CoreThread::let_go() {
  const auto now = steady_clock::now();
  auto next_step = next_tick_;
  // A failed replica is not driven any more, so has_more() would stay true for ever.
  if (!failure_) {
    if (replica_->has_more()) {
      next_step = now;
    } else if (const auto deadline = replica_->next_deadline()) {
      next_step = std::min(next_step, now + (*deadline - BootClock::now()));
    }
    // Nothing tells the core that a response has room again.
    constexpr std::chrono::milliseconds kRoomPause{2};
    if (replica_->has_long_reads()) next_step = std::min(next_step, now + kRoomPause);
  }
  const std::lock_guard guard(mutex_);
  next_step_ = next_step;
  driven_ = false;
  // Another thread may be waiting for the replica: one that attaches, or the core thread after
  // detach().
  if (attached_ != std::this_thread::get_id() || attaching_ > 0) changed_.notify_all();
}

}  // namespace conclave::server
