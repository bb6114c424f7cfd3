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

// A wait for the next change of a machine's host, without a thread. It ends once: by an attempt
// that returns true, or by `fail`.
struct ChangeWait {
  std::stop_token stop{};
  std::optional<Instant> deadline{};
  // Calls the user's handler and returns true if what it waits for is there.
  std::function<bool()> attempt{};
  std::function<void(Error)> fail{};  // cancelled or timed_out
};

// The waits on one host, which its Driver keeps.
//
// Threads: the executor's tasks. Lifetime: shared; close() it before it is dropped.
class WaitList : public std::enable_shared_from_this<WaitList> {
 public:
  explicit WaitList(Executor& executor) : executor_(executor) {}

  void add(ChangeWait wait);
  // Lets all waits attempt again, the oldest first, in a task of its own.
  void wake();
  // Cancels all waits, also later ones.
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
