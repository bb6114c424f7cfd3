#pragma once

#include <functional>
#include <map>
#include <memory_resource>
#include <utility>

namespace conclave {

// A queue of tasks by due time. Tasks with the same time keep their order. Not thread-safe.
template <class Time, class Work = std::function<void()>>
class TimerQueue {
  using Waiting = std::pmr::multimap<Time, Work>;

 public:
  using Handle = Waiting::iterator;  // valid until its work is taken

  TimerQueue() = default;
  explicit TimerQueue(std::pmr::memory_resource* memory) : waiting_(memory) {}

  // NOLINTNEXTLINE(performance-unnecessary-value-param): emplace() does move it
  Handle at(Time when, Work work) { return waiting_.emplace(when, std::move(work)); }
  Time next() const { return waiting_.empty() ? Time::max() : waiting_.begin()->first; }

  // Work is run or destroyed only after it has left the queue, so it may use the queue itself.
  Work take(Handle handle) { return std::move(waiting_.extract(handle).mapped()); }
  Work take_next() { return take(waiting_.begin()); }
  void run_until(Time now) {
    while (next() <= now) take_next()();
  }
  void clear() { Waiting(waiting_.get_allocator()).swap(waiting_); }

 private:
  Waiting waiting_;
};

}  // namespace conclave
