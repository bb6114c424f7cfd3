#include "conclave/transport/event_loop.h"

#include <algorithm>

#include "conclave/base/os/clock_step.h"
#include "conclave/listener/library.h"

namespace conclave::transport {

void EventLoop::Bell::ring() {
  alarm_.Set(loop_.queue(), listener::grpc_time({}), static_cast<Completion*>(this));
}

EventLoop::EventLoop(std::unique_ptr<grpc::ServerCompletionQueue> queue)
    : queue_(std::move(queue)) {}

EventLoop::~EventLoop() {
  shutdown();
}

void EventLoop::start() {
  thread_ = std::thread([this] { run(); });
}

void EventLoop::post(Task task) {
  const std::lock_guard lock(mutex_);
  if (ended_) return;
  tasks_.push_back(std::move(task));
  if (tasks_.size() == 1) bell_.ring();
}

void EventLoop::after(std::chrono::milliseconds wait, Task task) {
  timers_.at(Clock::now() + wait, std::move(task));
}

void EventLoop::shutdown() {
  {
    std::unique_lock lock(mutex_);
    if (thread_.joinable()) changed_.wait(lock, [this] { return holds_ == 0; });
    if (std::exchange(ended_, true)) return;
  }
  queue_->Shutdown();
  if (thread_.joinable()) {
    thread_.join();
  } else {
    run();
  }
  tasks_.clear();
  timers_.clear();
}

void EventLoop::run() {
  while (true) {
    wake_grpc_timers_after_clock_step();
    const auto wait =
        std::min<Clock::duration>(std::chrono::seconds(1), timers_.next() - Clock::now());
    void* tag = nullptr;
    bool ok = false;
    const auto status = queue_->AsyncNext(&tag, &ok, listener::grpc_time(wait));
    if (status == grpc::CompletionQueue::SHUTDOWN) return;
    if (status == grpc::CompletionQueue::GOT_EVENT) static_cast<Completion*>(tag)->complete(ok);
    timers_.run_until(Clock::now());
  }
}

void EventLoop::run_tasks() {
  std::vector<Task> tasks;
  {
    const std::lock_guard lock(mutex_);
    tasks.swap(tasks_);
  }
  for (const Task& task : tasks) task();
}

void EventLoop::add_holds(int count) {
  const std::lock_guard lock(mutex_);
  holds_ += count;
  if (holds_ == 0) changed_.notify_all();
}

}  // namespace conclave::transport
