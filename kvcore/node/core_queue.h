#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

#include "conclave/base/os/condition_variable.h"
#include "conclave/node/node.h"

namespace conclave::server {

// Queues work for the replica, and decides which thread may run it: the core thread, or the thread
// of an attached front. A thread owns the replica from acquire() or try_acquire() until release().
// This class is thread-safe.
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

  // Both functions do nothing and return false if the queue is closed. unless_closed() runs
  // `action` immediately, and the queue cannot close while `action` runs.
  bool post(Event event);
  bool unless_closed(const std::function<void()>& action);
  // Refuses the call if the queue is full or closed.
  void submit(Submission submission);

  // Both functions move the waiting work into `work`, which must be empty.
  void take(Work& work);
  void close(Work& work);

  // These three functions implement the methods of Driven that have the same names.
  void attach(Host host);
  void detach();
  void take_input();
  // Starts the shutdown: detaches the front's thread, and lets no other thread attach.
  void begin_end();
  bool is_ending();
  // Sets the inbox of packets from peers. While a front is attached, its thread reads the inbox.
  void set_inbox(std::shared_ptr<transport::Inbox> inbox);

  // Acquires the replica for the core thread. Blocks until there is work and no front is attached.
  void acquire();
  // If the calling thread is attached, and work waits or the next step is due, acquires the replica
  // and returns the front's Host. Otherwise returns the time at which to try again.
  Result<std::shared_ptr<const Host>, TimePoint> try_acquire();
  // Releases the replica. It must be driven again at `next_step`, even if no work arrives.
  void release(TimePoint next_step);
  // Returns the time at which a front's thread must next drive the replica.
  TimePoint next_drive();

  // A front's thread calls begin_sync() to release the replica while it syncs the log. It then
  // passes the returned number to end_sync(), which reacquires the replica. end_sync() returns
  // false instead if another thread has taken over meanwhile.
  std::uint64_t begin_sync();
  bool end_sync(std::uint64_t number);

 private:
  // The caller of these three functions must hold mutex_.
  void wake_driver();
  void lend_inbox(bool is_lent);
  void await_host(std::unique_lock<std::mutex>& lock);

  const std::size_t submissions_max_;

  std::mutex mutex_;  // guards all fields below
  ConditionVariable changed_;
  Work waiting_;
  bool closed_ = false;          // if true, post() and submit() refuse new work
  bool ending_ = false;          // if true, no thread may attach
  bool driven_ = false;          // true while a thread owns the replica
  int attaching_ = 0;            // the number of threads that are waiting in attach()
  std::uint64_t sync_here_ = 0;  // the number that begin_sync() returned, or 0 outside a sync
  std::uint64_t syncs_here_ = 0;
  std::shared_ptr<const Host> host_;         // the front whose thread has attached
  std::thread::id attached_;                 // the front's thread; unset if the core thread drives
  std::shared_ptr<transport::Inbox> inbox_;  // may be null
  TimePoint next_step_{};
};

}  // namespace conclave::server
