#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stop_token>

#include "conclave/base/clock.h"
#include "conclave/base/error.h"
#include "conclave/store/executor.h"

namespace conclave::machine {

// An asynchronous wait for a condition. It ends when `attempt` returns true or `fail` is called.
struct ChangeWait {
  std::stop_token stop{};
  std::optional<Instant> deadline{};
  // Checks the condition. If it is met, calls the user's handler and returns true.
  std::function<bool()> attempt{};
  std::function<void(Error)> fail{};  // called with cancelled or timed_out
};

// Holds the asynchronous calls that wait for a state machine to change. Use the list only on the
// executor's thread. Its owner, a Driver, must keep it in a shared_ptr and close() it when done.
class WaitList : public std::enable_shared_from_this<WaitList> {
 public:
  explicit WaitList(Executor& executor) : executor_(executor) {}

  void add(ChangeWait wait);
  // Posts a task that checks the conditions of all waits again, the oldest wait first.
  void wake();
  // Cancels all waits, including those that are added later.
  void close();

 private:
  struct Entry {
    ChangeWait wait;
    Executor::TimerId timer = 0;
    std::optional<std::stop_callback<std::function<void()>>> on_stop;
  };

  void attempt_all();
  void fail(std::uint64_t id, Error error);

  Executor& executor_;
  std::map<std::uint64_t, Entry> entries_;
  std::optional<std::stop_callback<std::function<void()>>> on_shutdown_;
  std::uint64_t last_id_ = 0;
  bool woken_ = false;
  bool closed_ = false;
};

}  // namespace conclave::machine
