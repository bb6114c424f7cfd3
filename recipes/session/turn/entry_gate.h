#pragma once

#include <deque>
#include <functional>
#include <utility>

namespace conclave::session {

// Lets only a few of a session's claims enter their queues at once. A program can begin thousands
// of waits in a millisecond; if all their requests were sent, they would time out behind each
// other, and so would the session's renewal.
//
// Threads: the executor's tasks.
class EntryGate {
 public:
  // Calls `begin`, now or later, in the order of these calls. Each needs one leave() afterwards.
  void enter(std::function<void()> begin) {
    queued_.push_back(std::move(begin));
    admit();
  }
  void leave() {
    --inside_;
    admit();
  }

 private:
  static constexpr int kMostInside = 32;

  void admit() {
    // A claim may leave within `begin`; recursion would be as deep as the queue is long.
    if (std::exchange(admitting_, true)) return;
    while (inside_ < kMostInside && !queued_.empty()) {
      const std::function<void()> begin = std::move(queued_.front());
      queued_.pop_front();
      ++inside_;
      begin();
    }
    admitting_ = false;
  }

  std::deque<std::function<void()>> queued_;
  int inside_ = 0;
  bool admitting_ = false;
};

}  // namespace conclave::session
