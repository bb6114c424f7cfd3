#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

#include "conclave/node/node.h"

namespace conclave::server {

// Holds the work that waits for the replica, and decides which thread may do it: the core thread,
// or the thread of a front that has attached. A thread owns the replica from acquire() or
// try_acquire() until release(). Thread-safe.
class CoreQueue {
 public:
  using Event = std::function<void()>;
  using Host = Driven::Host;
  using TimePoint = std::chrono::steady_clock::time_point;

  struct Submission {
    api::AnyCall call;
    RequestHandler::Done done;
    api::ResponseRoom* room;  // may be null
  };
  struct Work {
    std::vector<Submission> submissions;
    std::vector<Event> events;

    bool empty() const { return submissions.empty() && events.empty(); }
  };

  explicit CoreQueue(std::size_t submissions_max) : submissions_max_(submissions_max) {}

  // Once the queue is closed, these two do nothing and return false. `action` runs at once, and the
  // queue does not close meanwhile.
  bool post(Event event);
  bool unless_closed(const std::function<void()>& action);
  // Refuses the call if the queue is full or closed.
  void submit(Submission submission);

  // Both exchange the waiting work for `work`, which must be empty.
  void take(Work& work);
  void close(Work& work);

  // As in Driven.
  void attach(Host host);
  void detach();
  void take_input();
  // Detaches the front's thread, and lets no other attach.
  void begin_end();
  bool is_ending();
  // The links' inbox is lent to a front for as long as one is attached.
  void set_inbox(std::shared_ptr<transport::Inbox> inbox);

  // For the core thread. Blocks until there is work and no front is attached.
  void acquire();
  // For a front's thread. Returns its host if it is attached and has work, and otherwise the time
  // at which to try again.
  Result<std::shared_ptr<const Host>, TimePoint> try_acquire();
  // `next_step`: when the replica must be driven again, even if no work comes.
  void release(TimePoint next_step);
  // When a front's thread has to drive next.
  TimePoint next_drive();

  // A front's thread releases the replica while it syncs the log. end_sync() takes the number that
  // begin_sync() returned. It returns false if another thread has taken over, and otherwise this
  // thread owns the replica again.
  std::uint64_t begin_sync();
  bool end_sync(std::uint64_t number);

 private:
  // mutex_ must be held for these.
  void wake_driver();
  void lend_inbox(bool is_lent);
  void await_host(std::unique_lock<std::mutex>& lock);

  const std::size_t submissions_max_;

  std::mutex mutex_;  // guards all that follows
  std::condition_variable changed_;
  Work waiting_;
  bool closed_ = false;          // posts and submissions are refused
  bool ending_ = false;          // no thread may attach any more
  bool driven_ = false;          // a thread is using the replica
  int attaching_ = 0;            // threads that wait until it is free
  std::uint64_t sync_here_ = 0;  // number of the driving thread's current sync; 0: none
  std::uint64_t syncs_here_ = 0;
  std::shared_ptr<const Host> host_;         // the front whose thread has attached
  std::thread::id attached_;                 // none: the core thread drives
  std::shared_ptr<transport::Inbox> inbox_;  // may be null
  TimePoint next_step_{};
};

}  // namespace conclave::server
