#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <utility>

#include "conclave/base/result.h"
#include "conclave/store/caller_runs.h"
#include "conclave/store/patience.h"

namespace conclave {

// When a thread stops waiting for a reply, and what it then reports.
struct WaitLimit {
  Instant deadline = Instant::max();
  std::stop_token stop{};
  // If the thread stops waiting for a write whose task has begun, the outcome is unknown.
  bool is_write = false;
  Duration slack = Patience::kUsualSlack;
};

// The part of a Reply that does not depend on the type of its value.
class PendingReply {
 public:
  enum class State : std::uint8_t { queued, begun, answered, given_up };

  // The waiting thread only sleeps, so it may still be waiting when the client is destroyed.
  PendingReply() : wakeup_(std::make_shared<caller_runs::Wakeup>()) {}
  // The waiting thread helps to run the executor's tasks.
  explicit PendingReply(Executor& executor)
      : wakeup_(std::make_shared<caller_runs::Wakeup>(executor)) {}

  // The task calls this before it sends anything. Returns false if the waiter has given up.
  bool begin();
  // Ends sleep_for() without an answer.
  void nudge() { wakeup_->notify(); }

  // These are for the waiting thread. give_up() returns the state before the call.
  void sleep_for(Duration length) { wakeup_->wait(length); }
  bool is_answered() const { return state_ == State::answered; }
  State give_up() { return state_.exchange(State::given_up); }

 protected:
  bool is_first_response() { return !has_response_.test_and_set(); }
  bool publish_response();
  std::optional<Error> wait_for_response(const Executor& executor, const WaitLimit& limit);

 private:
  const std::shared_ptr<caller_runs::Wakeup> wakeup_;
  std::atomic<State> state_ = State::queued;
  std::atomic_flag has_response_;
};

// A Result that a task sets, and for which one thread waits. The task and the thread must share
// ownership, because either may end first.
template <class T>
class Reply : public PendingReply {
 public:
  using PendingReply::PendingReply;

  // Returns false if the waiting thread has given up, or if this is not the first call.
  bool set(T value) {
    if (!is_first_response()) return false;
    value_.emplace(std::move(value));
    return publish_response();
  }

  T wait(const Executor& executor, const WaitLimit& limit = {}) {
    if (auto error = wait_for_response(executor, limit)) return *std::move(error);
    return take();
  }
  // Call this only after the state has become `answered`.
  T take() { return std::move(value_.value()); }

 private:
  std::optional<T> value_;
};

}  // namespace conclave
