#pragma once

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <stop_token>

namespace conclave {

// A std::condition_variable whose timed waits ignore the wall clock. Use it for every timed wait.
//
// Some builds of libstdc++ turn each timed wait into a deadline on the wall clock, so a wait lasts
// an hour longer if the clock is set back by an hour. No compiler flag can cure that, because the
// linker may choose the copy of such an inline function that the user's program has compiled.
class ConditionVariable : std::condition_variable {
 public:
  using Clock = std::chrono::steady_clock;
  using Lock = std::unique_lock<std::mutex>;

  using std::condition_variable::notify_all;
  using std::condition_variable::notify_one;
  using std::condition_variable::wait;

  // These two methods may return early (a spurious wake-up).
  void wait_until(Lock& lock, Clock::time_point deadline);
  void wait_for(Lock& lock, Clock::duration length) { wait_until(lock, Clock::now() + length); }

  // These two return the last result of `ready()`.
  bool wait_until(Lock& lock, Clock::time_point deadline, auto ready) {
    while (!ready()) {
      if (Clock::now() >= deadline) return false;
      wait_until(lock, deadline);
    }
    return true;
  }
  bool wait_for(Lock& lock, Clock::duration length, auto ready) {
    return wait_until(lock, Clock::now() + length, ready);
  }
};

// Like ConditionVariable, but replaces std::condition_variable_any: a stop request ends a wait.
class StoppableConditionVariable {
 public:
  using Clock = ConditionVariable::Clock;
  using Lock = ConditionVariable::Lock;

  void notify_one();
  void notify_all();

  // These two return the last result of `ready()`.
  bool wait(Lock& lock, const std::stop_token& stop, auto ready) {
    while (!ready()) {
      if (!wait_once(lock, stop, Clock::time_point::max())) return false;
    }
    return true;
  }
  bool wait_for(Lock& lock, const std::stop_token& stop, Clock::duration length, auto ready) {
    const Clock::time_point deadline = Clock::now() + length;
    while (!ready()) {
      if (!wait_once(lock, stop, deadline)) return false;
    }
    return true;
  }

 private:
  // Returns false, without releasing `lock`, if the stop or the deadline has come already.
  bool wait_once(Lock& lock, const std::stop_token& stop, Clock::time_point deadline);

  // The thread that requests the stop may hold the waiter's mutex, so use a separate mutex.
  std::mutex mutex_;
  ConditionVariable changed_;
};

}  // namespace conclave
