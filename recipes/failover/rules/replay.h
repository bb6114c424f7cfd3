#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string_view>

#include "conclave/base/clock.h"
#include "conclave/failover/stored/entries.h"

namespace conclave::election {

// A replica must apply (replay) all data that it has received before it can lead. These rules make
// a planned hand-over wait for the replay. They never decide whether a candidate has enough data.

// How long a leader keeps serving while it waits for its successor's replay.
inline constexpr Duration kReplayTimeout = std::chrono::seconds(30);
// The Signal::refusal of a hand-over whose successor is still replaying after kReplayTimeout.
inline constexpr std::string_view kSlowReplayRefusal = "the successor has too much to replay";

// Estimates the speed of a service's replay from its positions. The lag's unit is unknown, so time
// is used instead: a replay is slow if data is not applied within a second of being reported.
class ReplayPace {
 public:
  void on_reading(Instant now, std::int64_t position, std::int64_t lag);
  // Makes is_prompt() false until all data that the next reading shows has been applied in time.
  void measure_anew();

  // Whether the service has ever reported a lag.
  bool has_lagged() const { return has_lagged_; }
  bool is_prompt() const { return state_ == State::prompt; }
  // The latest lag if the replay is slow, and otherwise 0. The small lag of a healthy replica
  // changes with each reading, and publishing the lag would cost a write each time.
  std::int64_t lag_if_slow() const { return state_ == State::slow ? lag_ : 0; }

 private:
  enum class State : std::uint8_t { unknown, prompt, slow };
  // A position that had been received but not applied, and when that was first seen.
  struct Backlog {
    std::int64_t position = 0;
    Instant since{};
    bool is_overdue = false;
  };

  State state_ = State::unknown;
  std::optional<Backlog> backlog_;
  std::int64_t lag_ = 0;
  bool has_lagged_ = false;
};

// Returns `entry` with its rank lowered to the position that it has applied. A planned hand-over
// compares these ranks, because the successor will receive any missing data anyway.
Entry ranked_by_replay(Entry entry);

// Whether the leader should keep serving, because the successor of the pending hand-over has yet to
// confirm that it has applied nearly everything. A hand-over must be pending.
bool awaits_replay(const Snapshot& snapshot);

// Tracks a leader's wait for its successor's replay, for one hand-over request. A successor that is
// always slightly behind never confirms its replay, but the hand-over should still go ahead.
class ReplayWait {
 public:
  ReplayWait(Instant now, std::int64_t request)
      : request_(request), deadline_(now + kReplayTimeout) {}

  // `is_prepared` says that the leader's before-hand-over hook has accepted this successor.
  void observe(Instant now, const Entry& successor, bool is_prepared);

  std::int64_t request() const { return request_; }
  Instant deadline() const { return deadline_; }
  // Whether the hand-over should go ahead, although the successor's replay is not prompt.
  bool is_over() const { return is_over_; }

 private:
  struct Sample {
    Instant at{};
    std::int64_t applied = 0;
    std::int64_t lag = 0;
  };

  std::int64_t request_;
  Instant deadline_;
  std::optional<Sample> sample_;
  bool is_over_ = false;
};

}  // namespace conclave::election
