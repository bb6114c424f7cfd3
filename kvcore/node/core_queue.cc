#include "conclave/node/core_queue.h"

#include <utility>

namespace conclave::server {

using std::chrono::steady_clock;

bool CoreQueue::post(Event event) {
  const std::lock_guard guard(mutex_);
  if (closed_) return false;
  if (waiting_.empty()) wake_driver();
  waiting_.events.push_back(std::move(event));
  return true;
}

bool CoreQueue::unless_closed(const std::function<void()>& action) {
  const std::lock_guard guard(mutex_);
  if (!closed_) action();
  return !closed_;
}

void CoreQueue::submit(Submission submission) {
  api::Refusal refusal{};
  {
    const std::lock_guard guard(mutex_);
    if (closed_) {
      refusal = api::Refusal::stopped;
    } else if (waiting_.submissions.size() >= submissions_max_) {
      refusal = api::Refusal::too_many_requests;
    } else {
      if (waiting_.empty()) wake_driver();
      waiting_.submissions.push_back(std::move(submission));
      return;
    }
  }
  submission.done(refusal);
}

// Wakes the thread that drives the replica, if it sleeps. A thread that is driving checks the
// queues again before it sleeps, and an attached thread drives after it has submitted: neither
// needs to be woken.
void CoreQueue::wake_driver() {
  if (driven_ || sync_here_ != 0) return;
  if (attached_ == std::thread::id()) {
    changed_.notify_all();
  } else if (attached_ != std::this_thread::get_id()) {
    host_->wake();
  }
}

void CoreQueue::take(Work& work) {
  const std::lock_guard guard(mutex_);
  std::swap(work, waiting_);
}

void CoreQueue::close(Work& work) {
  const std::lock_guard guard(mutex_);
  closed_ = true;
  std::swap(work, waiting_);
}

void CoreQueue::attach(Host host) {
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

void CoreQueue::detach() {
  const std::lock_guard guard(mutex_);
  attached_ = {};
  lend_inbox(false);
  host_.reset();
  changed_.notify_all();
}

// The packets become events, which the next drive() finds without being woken.
void CoreQueue::take_input() {
  std::shared_ptr<transport::Inbox> inbox;
  {
    const std::lock_guard guard(mutex_);
    inbox = inbox_;
  }
  if (inbox != nullptr) inbox->receive();
}

void CoreQueue::begin_end() {
  {
    const std::lock_guard guard(mutex_);
    ending_ = true;
  }
  detach();
}

bool CoreQueue::is_ending() {
  const std::lock_guard guard(mutex_);
  return ending_;
}

void CoreQueue::set_inbox(std::shared_ptr<transport::Inbox> inbox) {
  const std::lock_guard guard(mutex_);
  inbox_ = std::move(inbox);
  lend_inbox(true);
}

void CoreQueue::lend_inbox(bool is_lent) {
  if (inbox_ == nullptr || host_ == nullptr || !host_->watch) return;
  host_->watch(inbox_->descriptor(), is_lent);
  inbox_->set_lent(is_lent);
}

void CoreQueue::acquire() {
  std::unique_lock lock(mutex_);
  for (;;) {
    if (driven_ || attached_ != std::thread::id()) {
      await_host(lock);
    } else if (!waiting_.empty() || next_step_ <= steady_clock::now()) {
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
void CoreQueue::await_host(std::unique_lock<std::mutex>& lock) {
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

Result<std::shared_ptr<const CoreQueue::Host>, CoreQueue::TimePoint> CoreQueue::try_acquire() {
  const std::lock_guard guard(mutex_);
  if (attached_ != std::this_thread::get_id()) return TimePoint::max();
  if (waiting_.empty() && steady_clock::now() < next_step_) return next_step_;
  driven_ = true;
  return host_;
}

void CoreQueue::release(TimePoint next_step) {
  const std::lock_guard guard(mutex_);
  next_step_ = next_step;
  driven_ = false;
  // Another thread may be waiting for the replica: one that attaches, or the core thread after
  // detach().
  if (attached_ != std::this_thread::get_id() || attaching_ > 0) changed_.notify_all();
}

CoreQueue::TimePoint CoreQueue::next_drive() {
  const std::lock_guard guard(mutex_);
  return waiting_.empty() ? next_step_ : TimePoint();
}

std::uint64_t CoreQueue::begin_sync() {
  const std::lock_guard guard(mutex_);
  sync_here_ = ++syncs_here_;
  driven_ = false;
  if (attaching_ > 0) changed_.notify_all();
  return sync_here_;
}

bool CoreQueue::end_sync(std::uint64_t number) {
  const std::lock_guard guard(mutex_);
  if (sync_here_ == number) sync_here_ = 0;
  if (attached_ != std::this_thread::get_id()) return false;
  driven_ = true;
  return true;
}

}  // namespace conclave::server
