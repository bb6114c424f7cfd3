#include "conclave/bench/zones/delay_thread.h"

#include <array>
#include <cstdint>

#include <pthread.h>
#include <sys/epoll.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "conclave/base/check.h"

namespace conclave::bench {

DelayThread::DelayThread(std::chrono::microseconds delay)
    : delay_(delay),
      epoll_(::epoll_create1(EPOLL_CLOEXEC)),
      timer_(::timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK)) {
  CONCLAVE_CHECK(epoll_ && timer_, "no descriptor is left");
  watch(timer_.get(), [this] {
    std::uint64_t expirations = 0;
    static_cast<void>(!::read(timer_.get(), &expirations, sizeof(expirations)));
  });
  thread_ = std::jthread([this](const std::stop_token& stop) { run(stop); });
}

void DelayThread::watch(int descriptor, Task on_readable) {
  const std::lock_guard lock(mutex_);
  handlers_[descriptor] = std::move(on_readable);
  epoll_event event{.events = EPOLLIN, .data = {.fd = descriptor}};
  CONCLAVE_CHECK(::epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, descriptor, &event) == 0,
                 "a descriptor cannot be watched");
}

void DelayThread::forget(int descriptor) {
  const std::lock_guard lock(mutex_);
  ::epoll_ctl(epoll_.get(), EPOLL_CTL_DEL, descriptor, nullptr);
  handlers_.erase(descriptor);
}

void DelayThread::after_delay(Task task) {
  tasks_.emplace_back(Clock::now() + delay_, std::move(task));
}

void DelayThread::run(const std::stop_token& stop) {
  constexpr int kStopCheckMs = 100;
  // Only root gets this priority. Without it, the delays grow under load.
  const sched_param lowest{.sched_priority = 1};
  ::pthread_setschedparam(::pthread_self(), SCHED_FIFO, &lowest);
  std::array<epoll_event, 64> events{};
  while (!stop.stop_requested()) {
    const int count = ::epoll_wait(epoll_.get(), events.data(), events.size(), kStopCheckMs);
    for (int i = 0; i < count; ++i) {
      std::unique_lock lock(mutex_);
      const auto found = handlers_.find(events[i].data.fd);
      if (found == handlers_.end()) continue;
      // This is a copy, because a handler may forget its own descriptor.
      const Task handler = found->second;
      lock.unlock();
      handler();
    }
    run_due_tasks();
  }
}

void DelayThread::run_due_tasks() {
  for (; !tasks_.empty() && tasks_.front().first <= Clock::now(); tasks_.pop_front()) {
    tasks_.front().second();
  }
  if (tasks_.empty() || tasks_.front().first == armed_for_) return;
  armed_for_ = tasks_.front().first;
  const std::int64_t due_ns = std::chrono::nanoseconds(armed_for_.time_since_epoch()).count();
  const itimerspec due{.it_interval = {},
                       .it_value = {due_ns / 1'000'000'000, due_ns % 1'000'000'000}};
  ::timerfd_settime(timer_.get(), TFD_TIMER_ABSTIME, &due, nullptr);
}

}  // namespace conclave::bench
