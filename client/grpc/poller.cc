#include "conclave/client/grpc/poller.h"

#include <utility>

#include <grpcpp/completion_queue.h>

#include "conclave/store/caller_runs.h"

namespace conclave::client {
namespace {

// Events that no thread is waiting for, such as a lost lock, are noticed at most this much later.
constexpr std::chrono::milliseconds kPollerPause{5};
// A caller gets no signal and sees no stop request while it polls, so it does not poll for long.
constexpr std::chrono::milliseconds kCallerPollMax{10};
// catch_up() skips its system call if the last poll ended less than this long ago.
constexpr std::chrono::microseconds kFreshPoll{100};

}  // namespace

std::shared_ptr<Poller> Poller::of_this_process() {
  struct Current {
    std::mutex mutex;
    std::weak_ptr<Poller> poller;
  };
  // Never destroyed: a thread may connect while the process exits.
  static Current& current = *new Current;
  const std::lock_guard lock(current.mutex);
  std::shared_ptr<Poller> poller = current.poller.lock();
  if (!poller) current.poller = poller = std::make_shared<Poller>();
  return poller;
}

Poller::Poller() : queue_(std::make_unique<grpc::CompletionQueue>()), thread_([this] { run(); }) {}

Poller::~Poller() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  queue_->Shutdown();
  wake_.notify_one();
  thread_.join();
}

void Poller::count_dependents(int change) {
  const std::lock_guard lock(mutex_);
  dependents_ += change;
  if (change < 0) has_served_ = true;
  if (change > 0 && polling_ == Polling::nobody) wake_.notify_one();
}

void Poller::run() {
  void* tag = nullptr;
  bool ok = false;
  while (queue_->Next(&tag, &ok)) {
    {
      const caller_runs::DeferredWakeups deferred;
      static_cast<Tag*>(tag)->completed(ok);
      const std::lock_guard lock(mutex_);
      if (!std::exchange(has_served_, false) || dependents_ > 0) continue;
      polling_ = Polling::nobody;
      unpolled_since_ = Clock::now();
    }
    wait_for_end_of_pause();
  }
}

// A caller that stops polling does not wake this thread: the wake-up would cancel out the saving.
void Poller::wait_for_end_of_pause() {
  std::unique_lock lock(mutex_);
  for (;;) {
    const Clock::time_point now = Clock::now();
    const bool caller_polls = polling_ == Polling::caller;
    const Clock::time_point end = (caller_polls ? now : unpolled_since_) + kPollerPause;
    if (!caller_polls && (stopping_ || dependents_ > 0 || now >= end)) break;
    wake_.wait_until(lock, end);
  }
  polling_ = Polling::own_thread;
}

bool Poller::is_pausing() {
  const std::lock_guard lock(mutex_);
  return polling_ == Polling::nobody && dependents_ == 0;
}

bool Poller::begin_caller_poll(Clock::duration unpolled_min) {
  const std::lock_guard lock(mutex_);
  if (polling_ != Polling::nobody || dependents_ > 0) return false;
  if (Clock::now() - unpolled_since_ < unpolled_min) return false;
  polling_ = Polling::caller;
  return true;
}

void Poller::end_caller_poll() {
  const std::lock_guard lock(mutex_);
  polling_ = Polling::nobody;
  unpolled_since_ = Clock::now();
  if (dependents_ > 0) wake_.notify_one();
}

bool Poller::poll_once(Clock::duration timeout) {
  // gRPC rounds a deadline up to its next millisecond, unless it is in the infinite past.
  const gpr_timespec deadline =
      timeout > Clock::duration::zero()
          ? gpr_time_from_nanos(std::chrono::nanoseconds(timeout).count(), GPR_TIMESPAN)
          : gpr_inf_past(GPR_CLOCK_MONOTONIC);
  void* tag = nullptr;
  bool ok = false;
  if (queue_->AsyncNext(&tag, &ok, deadline) != grpc::CompletionQueue::GOT_EVENT) return false;
  const caller_runs::DeferredWakeups deferred;
  static_cast<Tag*>(tag)->completed(ok);
  return true;
}

void Poller::poll_while(const std::function<bool()>& goes_on) {
  if (!begin_caller_poll(Clock::duration::zero())) return;
  const Clock::time_point end = Clock::now() + kCallerPollMax;
  for (Clock::time_point now = Clock::now(); now < end && goes_on(); now = Clock::now()) {
    if (!poll_once(end - now)) break;
  }
  end_caller_poll();
}

void Poller::catch_up() {
  if (!begin_caller_poll(kFreshPoll)) return;
  const Clock::time_point end = Clock::now() + kPollerPause;
  while (poll_once(Clock::duration::zero()) && Clock::now() < end) {
  }
  end_caller_poll();
}

}  // namespace conclave::client
