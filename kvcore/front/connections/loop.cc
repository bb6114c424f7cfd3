#include "conclave/front/connections/loop.h"

#include <algorithm>
#include <array>
#include <future>
#include <utility>

#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "conclave/base/check.h"
#include "conclave/base/os/resources.h"

namespace conclave::front {
namespace {

constexpr std::size_t kEventsMax = 256;
// The time for reading in one turn. Clients that have only just sent something are read first.
constexpr std::chrono::milliseconds kReadingTime{5};

}  // namespace

Loop::Loop()
    : epoll_(needed_descriptor(epoll_create1(EPOLL_CLOEXEC))),
      wake_fd_(needed_descriptor(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK))),
      wake_([this] {
        if (!is_woken_.exchange(true)) eventfd_write(wake_fd_, 1);
      }),
      mailbox_(std::make_shared<Mailbox>(wake_)) {
  epoll_event event{};
  event.events = EPOLLIN | EPOLLET;
  epoll_ctl(epoll_, EPOLL_CTL_ADD, wake_fd_, &event);
}

Loop::~Loop() {
  shutdown();
  close(wake_fd_);
  close(epoll_);
}

void Loop::start() {
  const std::lock_guard lock(mutex_);
  thread_ = std::thread([this] { run(1); });
}

void Loop::shutdown() {
  if (ending_.exchange(true)) return;
  std::thread thread;
  std::thread replaced;
  {
    const std::lock_guard lock(mutex_);
    thread.swap(thread_);
    replaced.swap(replaced_);
  }
  if (thread.joinable()) {
    wake_();
    thread.join();
  }
  if (replaced.joinable()) replaced.join();
}

void Loop::drive(Driven* driven) {
  std::unique_lock lock(mutex_);
  wanted_ = driven;
  wake_();
  changed_.wait(lock, [this] { return driven_ == wanted_; });
  // The replaced thread may still be in a sync of the previous handler.
  if (replaced_.joinable()) replaced_.join();
}

void Loop::run(std::uint64_t number) {
  mailbox_->adopt();
  if (driven_ != nullptr) attach();
  Time next{};
  while (!ending_.load()) {
    if (!take_turn(number, next)) return;
  }
  watched_.clear();
  mailbox_->close();
  if (driven_ != nullptr) driven_->detach();
}

// False if another thread has taken the place of this one.
bool Loop::take_turn(std::uint64_t number, Time& next) {
  poll(std::min(next, timers_.next()));
  change_driven();
  if (is_woken_.exchange(false)) mailbox_->run_posted();
  timers_.run_due();
  handling_.store(number);
  next = driven_ != nullptr ? driven_->drive() : Time::max();
  std::uint64_t handling = number;
  if (!handling_.compare_exchange_strong(handling, 0)) return false;
  // Sending answers may have made work for the handler: it may prepare the next ones.
  if (flush_all()) next = Time();
  if (after_turn_) next = std::min(next, after_turn_());
  ++turn_;
  return true;
}

void Loop::replace_thread() {
  const std::lock_guard lock(mutex_);
  std::uint64_t handling = handling_.load();
  if (ending_.load() || handling == 0) return;
  // The successor has to exist before the present thread is dismissed. Without one, clients wait
  // for the disk.
  std::promise<bool> takes_over;
  std::thread successor;
  const Result<void> started = try_to_start([&] {
    successor =
        std::thread([this, next = handling + 1, wanted = takes_over.get_future()]() mutable {
          if (wanted.get()) run(next);
        });
  });
  if (!started) return;
  if (!handling_.compare_exchange_strong(handling, 0)) {
    takes_over.set_value(false);
    return successor.join();
  }
  // The previously replaced thread cannot still be stuck in a sync, because only one thread syncs
  // the log at a time.
  if (replaced_.joinable()) replaced_.join();
  replaced_ = std::exchange(thread_, std::move(successor));
  takes_over.set_value(true);
}

// The loop's own address marks the handler's descriptor.
void Loop::attach() {
  const auto watch = [this](int fd, bool is_wanted) {
    epoll_event event{};
    event.events = EPOLLIN;
    event.data.ptr = this;
    const int changed = epoll_ctl(epoll_, is_wanted ? EPOLL_CTL_ADD : EPOLL_CTL_DEL, fd, &event);
    CONCLAVE_CHECK(changed == 0, "epoll refuses the handler's descriptor");
  };
  driven_->attach({.wake = wake_,
                   .replace = [this] { replace_thread(); },
                   .watch = watch,
                   .flush = [this] { flush_all(); }});
}

void Loop::change_driven() {
  const std::lock_guard lock(mutex_);
  if (driven_ == wanted_) return;
  if (driven_ != nullptr) driven_->detach();
  driven_ = wanted_;
  if (driven_ != nullptr) attach();
  changed_.notify_all();
}

void Loop::watch(int fd, std::unique_ptr<Pollable> pollable) {
  epoll_event event{};
  event.events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET;
  event.data.ptr = pollable.get();
  watched_.emplace(pollable.get(), std::move(pollable));
  if (epoll_ctl(epoll_, EPOLL_CTL_ADD, fd, &event) == 0) return;
  // The kernel lacks memory, or this user has too many watches. Only this connection ends.
  ::shutdown(fd, SHUT_RDWR);
  static_cast<Pollable*>(event.data.ptr)->on_ready(EPOLLIN | EPOLLHUP);
}

void Loop::forget(int fd, Pollable& pollable) {
  epoll_ctl(epoll_, EPOLL_CTL_DEL, fd, nullptr);
  if (pollable.is_unread_) std::erase(unread_, &pollable);
  std::erase(to_flush_next_, &pollable);
  forgotten_.push_back(std::move(watched_.extract(&pollable).mapped()));
}

void Loop::poll(Time until) {
  std::array<epoll_event, kEventsMax> events;
  int wait_ms = 0;
  if (unread_.empty() && until != Time()) {
    const Time now = Clock::now();
    const auto wait = std::clamp<Clock::duration>(until - now, {}, std::chrono::hours(1));
    wait_ms = static_cast<int>(std::chrono::ceil<std::chrono::milliseconds>(wait).count());
  }
  const int count = epoll_wait(epoll_, events.data(), events.size(), wait_ms);
  timers_.set_now(Clock::now());
  const Time late = timers_.now() + kReadingTime;
  const std::size_t unread = unread_.size();
  is_late_ = false;
  for (int i = 0; i < count; ++i) {
    const epoll_event& event = events[static_cast<std::size_t>(i)];
    if (event.data.ptr == nullptr) continue;
    if (event.data.ptr == this) {
      if (driven_ != nullptr) driven_->take_input();
      continue;
    }
    is_late_ = is_late_ || (i > 0 && Clock::now() > late);
    static_cast<Pollable*>(event.data.ptr)->on_ready(event.events);
  }
  // Other members' packets must not wait for their place among thousands of busy clients.
  if (count == static_cast<int>(kEventsMax) && driven_ != nullptr) driven_->take_input();
  is_late_ = false;
  for (std::size_t i = 0; i < unread && !unread_.empty() && (i == 0 || Clock::now() <= late); ++i) {
    Pollable& pollable = *unread_.front();
    unread_.pop_front();
    pollable.is_unread_ = false;
    pollable.on_ready(EPOLLIN);
  }
}

// Returns whether there was anything to flush, or to forget: the handler has to learn at once that
// the calls of a connection are gone.
bool Loop::flush_all() {
  const bool any = !to_flush_.empty() || !forgotten_.empty();
  // By index, since flushing may end calls, which may add connections to the list.
  for (std::size_t i = 0; i < to_flush_.size(); ++i) to_flush_[i]->flush();
  to_flush_.clear();
  to_flush_.swap(to_flush_next_);
  forgotten_.clear();
  return any;
}

}  // namespace conclave::front
