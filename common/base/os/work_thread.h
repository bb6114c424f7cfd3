#pragma once

#include <deque>
#include <functional>
#include <mutex>
#include <thread>

#include "conclave/base/os/condition_variable.h"

namespace conclave {

// Runs jobs in order on a thread of its own, so that they do not block the thread that hands them
// in.
class WorkThread {
 public:
  WorkThread();
  ~WorkThread();

  // Must not be called after stop().
  void run_soon(std::move_only_function<void()> work);

  // Finishes its jobs, then ends the thread.
  void stop();
  // Waits only for the current job, and ends the thread. Drops the jobs that wait, and all that
  // run_soon() gets later.
  void cancel();

 private:
  void run();

  // Protected by mutex_.
  std::mutex mutex_;
  ConditionVariable changed_;
  std::deque<std::move_only_function<void()>> waiting_;
  bool stopping_ = false;
  bool is_cancelled_ = false;

  std::thread thread_;
};

}  // namespace conclave
