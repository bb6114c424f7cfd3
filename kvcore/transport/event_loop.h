#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include <grpcpp/alarm.h>
#include <grpcpp/grpcpp.h>

#include "conclave/base/os/condition_variable.h"
#include "conclave/base/timer_queue.h"

namespace conclave::transport {

// The tag of an operation whose end gRPC reports on a completion queue. Every operation on a queue
// uses such a tag, so the thread that polls the queue can call complete() without knowing the
// operation.
class Completion {
 public:
  virtual void complete(bool ok) = 0;

 protected:
  ~Completion() = default;
};

// The tag of an asynchronous operation of a T, which keeps the T alive until the operation ends:
//   stream_->Read(&message_, read_.begin(shared_from_this()));
template <class T, void (T::*on_end)(bool ok)>
class Operation final : public Completion {
 public:
  void* begin(std::shared_ptr<T> owner) {
    owner_ = std::move(owner);
    return static_cast<Completion*>(this);
  }
  void complete(bool ok) override {
    const std::shared_ptr<T> owner = std::move(owner_);
    ((*owner).*on_end)(ok);
  }

 private:
  std::shared_ptr<T> owner_;
};

// The thread that runs all links: it handles gRPC completions, tasks and timers.
class EventLoop {
 public:
  using Task = std::function<void()>;

  // Keeps the loop running. An object owns a Hold while it may still get gRPC completions. Create
  // it on the loop's thread, or before the loop starts.
  class Hold {
   public:
    explicit Hold(EventLoop& loop) : loop_(loop) { loop_.add_holds(1); }
    ~Hold() { loop_.add_holds(-1); }
    Hold(const Hold&) = delete;
    Hold& operator=(const Hold&) = delete;

   private:
    EventLoop& loop_;
  };

  // `queue` belongs to the links' server.
  explicit EventLoop(std::unique_ptr<grpc::ServerCompletionQueue> queue);
  ~EventLoop();  // see shutdown()
  EventLoop(const EventLoop&) = delete;
  EventLoop& operator=(const EventLoop&) = delete;

  // The queue that reports to the loop.
  grpc::ServerCompletionQueue* queue() { return queue_.get(); }

  void start();

  // Any thread. Does nothing once the loop has ended.
  void post(Task task);

  // Loop's thread only. Timers that are not due when the loop ends never run.
  void after(std::chrono::milliseconds wait, Task task);

  // Waits until there is no Hold any more, then ends the loop. Not on the loop's thread.
  void shutdown();

 private:
  using Clock = std::chrono::steady_clock;

  // A gRPC alarm that wakes the loop for its tasks.
  class Bell final : public Completion {
   public:
    explicit Bell(EventLoop& loop) : loop_(loop) {}
    void ring();
    void complete(bool) override { loop_.run_tasks(); }

   private:
    EventLoop& loop_;
    grpc::Alarm alarm_;
  };

  void run();
  void run_tasks();
  void add_holds(int count);

  const std::unique_ptr<grpc::ServerCompletionQueue> queue_;
  std::thread thread_;

  TimerQueue<Clock::time_point> timers_;  // the loop's thread only

  std::mutex mutex_;
  ConditionVariable changed_;
  std::vector<Task> tasks_;
  Bell bell_{*this};
  int holds_ = 0;
  bool ended_ = false;
};

}  // namespace conclave::transport
