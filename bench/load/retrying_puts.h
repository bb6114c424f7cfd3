#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "conclave/base/random.h"
#include "conclave/bench/load/connection.h"
#include "conclave/bench/load/event_loop.h"
#include "conclave/bench/load/flood.h"

namespace conclave::bench {

// Finds the first success of an attempt that began after an event. The answer to an earlier attempt
// may have been under way before the event, and proves nothing.
class FirstAfter {
 public:
  void expect(TimePoint event) {
    event_ = event;
    ended_.reset();
  }
  void note_success(TimePoint begun, TimePoint ended) {
    if (!ended_ && event_ && begun > *event_) ended_ = ended;
  }
  std::optional<TimePoint> ended() const { return ended_; }

 private:
  std::optional<TimePoint> event_;
  std::optional<TimePoint> ended_;
};

// A few clients that repeat each put until some member accepts it. If an attempt fails, or is not
// answered in time, the client tries the next member; it connects again to a member that it could
// not reach before. The time limit of an attempt is random between half of the maximum and the
// whole, so that clients which fail together do not retry in step, and measured times are no
// multiples of it.
//
// Caveat: an attempt that was given up may be carried out.
class RetryingPuts {
 public:
  struct Options {
    std::vector<std::uint16_t> ports;    // one of each member
    int clients = 1;                     // each with connections of its own
    std::chrono::milliseconds pause{0};  // of a client whose put was accepted
    std::chrono::milliseconds attempt_limit{50};
  };

  RetryingPuts(EventLoop& loop, CallSource& source, Options options);
  ~RetryingPuts();
  RetryingPuts(const RetryingPuts&) = delete;
  RetryingPuts& operator=(const RetryingPuts&) = delete;

  // first_accepted() is then the first accepted put of those sent after this call.
  void expect_new() { first_.expect(Clock::now()); }
  std::optional<TimePoint> first_accepted() const { return first_.ended(); }

  std::int64_t attempts() const { return attempts_; }
  std::int64_t accepted() const { return accepted_; }
  // The error of the last attempt that failed, for the message if no put is accepted.
  const std::string& last_error() const { return last_error_; }

 private:
  class Client;

  void note_accepted(TimePoint sent);
  std::chrono::nanoseconds draw_limit();

  EventLoop& loop_;
  CallSource& source_;
  const Options options_;
  std::vector<std::unique_ptr<Client>> clients_;
  FirstAfter first_;
  Random random_{5};
  std::int64_t attempts_ = 0;
  std::int64_t accepted_ = 0;
  std::string last_error_;
};

}  // namespace conclave::bench
