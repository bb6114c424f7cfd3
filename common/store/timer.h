#pragma once

#include <utility>

#include "conclave/store/executor.h"

namespace conclave {

// Owns at most one pending task of an executor, and cancels it when it is destroyed. So the task
// may refer to the timer's owner, and may also destroy the timer.
//
// Threads: the executor's tasks, also for the destructor.
class Timer {
 public:
  Timer() = default;
  Timer(const Timer&) = delete;
  Timer& operator=(const Timer&) = delete;
  ~Timer() { cancel(); }

  // Replaces the pending task, if there is one.
  void set(Executor& executor, Instant when, Executor::Task task) {
    cancel();
    executor_ = &executor;
    task_ = std::move(task);
    id_ = executor.run_at(when, [this] {
      id_ = 0;
      std::exchange(task_, nullptr)();
    });
  }
  void cancel() {
    if (is_set()) executor_->cancel(std::exchange(id_, 0));
  }
  bool is_set() const { return id_ != 0; }

 private:
  Executor* executor_ = nullptr;
  Executor::TimerId id_ = 0;
  Executor::Task task_;  // kept here, because wrapping it in the executor's task would allocate
};

}  // namespace conclave
