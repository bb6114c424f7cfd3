#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <queue>
#include <utility>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/random.h"
#include "conclave/store/executor.h"

namespace conclave::sim {

// The true time and the order of all events of a simulation, determined by one seed. Events of the
// same instant run in the order of their at() calls.
class World {
 public:
  explicit World(std::uint64_t seed) : random_(seed) {}

  Instant now() const { return now_; }
  Random& random() { return random_; }
  void at(Instant when, std::function<void()> event);
  void after(Duration delay, std::function<void()> event) { at(now_ + delay, std::move(event)); }
  // Runs the next event up to `end`. If there is none, sets the time to `end` and returns false.
  bool step(Instant end);

  // Uniform in [from, to].
  Duration between(Duration from, Duration to);
  bool chance(std::uint64_t numerator, std::uint64_t denominator) {
    return random_.chance(numerator, denominator);
  }

 private:
  struct Entry {
    Instant when;
    std::uint64_t sequence;
    std::size_t place;  // in events_
    bool operator>(const Entry& other) const {
      return std::pair(when, sequence) > std::pair(other.when, other.sequence);
    }
  };

  Random random_;
  Instant now_{std::chrono::hours(1)};
  std::uint64_t sequence_ = 0;
  std::priority_queue<Entry, std::vector<Entry>, std::greater<>> queue_;
  // Kept outside the queue, because the queue moves its entries often.
  std::vector<std::function<void()>> events_;
  std::vector<std::size_t> free_places_;
};

// The event loop of one process. Its clock has a random offset and runs a little fast or slow. It
// can be paused, like a process by SIGSTOP: its clock goes on, and due work waits. It can also
// crash.
//
// Lifetime: a crash drops all its tasks. It must outlive the events of the world, so its creator
// keeps it to the end.
class SimExecutor final : public Executor {
 public:
  // `rate_ppm` is how much the clock is fast, in parts per million.
  SimExecutor(World& world, Duration offset, std::int64_t rate_ppm)
      : world_(world), offset_(offset), rate_ppm_(rate_ppm) {}

  Instant now() const override { return local(world_.now()); }
  std::int64_t wall_clock_ms() const override {
    const Duration since_start = world_.now().time_since_epoch() + wall_clock_error_;
    return std::chrono::duration_cast<std::chrono::milliseconds>(since_start).count();
  }
  // The wall clock shows the true time until this sets it ahead, or back if `error` is negative.
  void set_wall_clock_error(Duration error) { wall_clock_error_ = error; }
  void post(Task task) override;
  TimerId run_at(Instant when, Task task) override;
  void cancel(TimerId timer) override { timers_.erase(timer); }

  void pause() { paused_ = true; }
  void resume();
  void crash();
  std::size_t timers() const { return timers_.size(); }
  bool paused() const { return paused_; }
  bool crashed() const { return crashed_; }

 private:
  Instant local(Instant truth) const;
  Instant truth(Instant local) const;
  void run(Task task);
  void fire(TimerId timer);

  World& world_;
  Duration offset_;
  std::int64_t rate_ppm_;
  Duration wall_clock_error_{};
  bool paused_ = false;
  bool crashed_ = false;
  TimerId last_timer_ = 0;
  std::map<TimerId, Task> timers_;
  std::deque<Task> held_tasks_;
  std::deque<TimerId> held_timers_;
};

}  // namespace conclave::sim
