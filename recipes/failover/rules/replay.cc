#include "conclave/failover/rules/replay.h"

#include <algorithm>
#include <limits>
#include <utility>

namespace conclave::election {
namespace {

constexpr Duration kReplayDelayMax = std::chrono::seconds(1);
// A leader checks its successor's replay this often, and accepts a backlog of one interval.
constexpr Duration kSampleInterval = std::chrono::seconds(3);

// `lag` must not be negative. The result cannot overflow.
std::int64_t applied_position(std::int64_t position, std::int64_t lag) {
  return std::max(position, std::numeric_limits<std::int64_t>::min() + lag) - lag;
}

}  // namespace

void ReplayPace::on_reading(Instant now, std::int64_t position, std::int64_t lag) {
  lag_ = std::max<std::int64_t>(lag, 0);
  if (lag_ == 0) {
    backlog_.reset();
    state_ = State::prompt;
    return;
  }
  has_lagged_ = true;
  // The position drops when a service discards data, so forget the backlog of the discarded data.
  if (!backlog_ || position < backlog_->position) {
    backlog_ = Backlog{position, now};
  } else if (applied_position(position, lag_) >= backlog_->position) {
    if (!backlog_->is_overdue) state_ = State::prompt;
    backlog_ = Backlog{position, now};
  } else if (now >= backlog_->since + kReplayDelayMax) {
    backlog_->is_overdue = true;
    state_ = State::slow;
  }
}

void ReplayPace::measure_anew() {
  backlog_.reset();
  if (state_ == State::prompt) state_ = State::unknown;
}

Entry ranked_by_replay(Entry entry) {
  if (entry.rank) entry.rank = applied_position(*entry.rank, entry.provenance.replay_lag);
  return entry;
}

bool awaits_replay(const Snapshot& snapshot) {
  const Signal& request = *snapshot.pending_request();
  const Entry* successor = snapshot.holder_of(request.to);
  return !request.force && successor != nullptr && successor->follower.has_replay_lagged &&
         successor->follower.replayed_for_request != snapshot.request_revision;
}

void ReplayWait::observe(Instant now, const Entry& successor, bool is_prepared) {
  const std::int64_t lag = successor.provenance.replay_lag;
  if (lag <= 0 || !successor.position || successor.reading.is_missing) return sample_.reset();
  if (sample_ && now < sample_->at + kSampleInterval) return;
  const Sample sample{now, applied_position(*successor.position, lag), lag};
  const std::optional<Sample> before = std::exchange(sample_, sample);
  if (!before) return;
  const std::int64_t progress = lag_of(before->applied, sample.applied);
  // If the lag has just halved, it is about to vanish, so keep waiting.
  if (lag <= progress && lag > before->lag / 2) is_over_ = true;
  // If the replay is stalled, for example by a query, its speed is unknown. Only the service's
  // before-hand-over hook can then tell whether the backlog is small.
  if (progress == 0 && is_prepared) is_over_ = true;
}

}  // namespace conclave::election
