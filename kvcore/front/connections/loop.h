#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>
#include <unordered_map>
#include <utility>
#include <vector>

#include "conclave/base/os/condition_variable.h"
#include "conclave/front/connections/driven.h"
#include "conclave/front/connections/mailbox.h"
#include "conclave/front/connections/timers.h"

namespace conclave::front {

// An object whose socket the loop watches. The loop calls it on its own thread.
class Pollable {
 public:
  virtual ~Pollable() = default;

  // `events` are epoll's. Each change is reported only once: to read what is left, call
  // look_again().
  virtual void on_ready(std::uint32_t events) = 0;
  // Called once after flush_soon(), when the handler has done its work for this turn.
  virtual void flush() = 0;

 private:
  friend class Loop;
  bool is_unread_ = false;  // after look_again()
};

// The thread of a front. It works in turns: it reads what clients have sent, has the handler do its
// work, and sends the answers. Requests of the same turn share a sync of the log, and all answers
// to a client leave in one write.
//
// There is only one such thread, because handing a call to another thread costs more than all the
// work for the call. Another thread takes over only if the handler waits for a disk that hangs.
class Loop {
 public:
  Loop();
  ~Loop();  // calls shutdown()
  Loop(const Loop&) = delete;
  Loop& operator=(const Loop&) = delete;

  void start();

  // Sets the handler whose work this thread does as well; null for none. Returns when the thread
  // has left the previous handler. Do not call it on the loop's thread.
  void drive(Driven* driven);

  // Ends the thread, and destroys what it still watches.
  void shutdown();

  const std::shared_ptr<Mailbox>& mailbox() const { return mailbox_; }

  // The rest is for the loop's thread alone.
  Timers& timers() { return timers_; }
  // Takes the object, which lives until forget(), or until the loop ends.
  void watch(int fd, std::unique_ptr<Pollable> pollable);
  // Destroys the object at the end of the turn.
  void forget(int fd, Pollable& pollable);
  void look_again(Pollable& pollable) {
    if (!std::exchange(pollable.is_unread_, true)) unread_.push_back(&pollable);
  }
  void flush_soon(Pollable& pollable) { to_flush_.push_back(&pollable); }
  void flush_next_turn(Pollable& pollable) { to_flush_next_.push_back(&pollable); }
  // Reading has taken its time in this turn. Read little now, and the rest after look_again().
  bool is_late() const { return is_late_; }
  std::uint64_t turn() const { return turn_; }
  // Sets what runs at the end of each turn. It returns the time at which it wants the next turn.
  void after_each_turn(std::function<Time()> work) { after_turn_ = std::move(work); }

 private:
  void run(std::uint64_t number);
  bool take_turn(std::uint64_t number, Time& next);
  void replace_thread();
  void attach();
  void change_driven();
  void poll(Time until);
  bool flush_all();

  const int epoll_;
  const int wake_fd_;
  const std::function<void()> wake_;
  std::atomic<bool> is_woken_{false};
  const std::shared_ptr<Mailbox> mailbox_;

  std::mutex mutex_;
  ConditionVariable changed_;
  Driven* wanted_ = nullptr;
  Driven* driven_ = nullptr;  // changed only by the loop's thread

  // The loop's thread only.
  Timers timers_;
  std::deque<Pollable*> unread_;
  std::vector<Pollable*> to_flush_;
  std::vector<Pollable*> to_flush_next_;
  bool is_late_ = false;
  std::uint64_t turn_ = 0;
  std::function<Time()> after_turn_;
  std::unordered_map<const Pollable*, std::unique_ptr<Pollable>> watched_;
  std::vector<std::unique_ptr<Pollable>> forgotten_;

  std::atomic<bool> ending_{false};
  // The number of the thread that is inside the handler and may be replaced; 0: none.
  std::atomic<std::uint64_t> handling_{0};
  std::thread thread_;    // these two are protected by mutex_
  std::thread replaced_;  // the previous thread; it ends when its disk responds again
};

}  // namespace conclave::front
