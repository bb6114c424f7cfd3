#include "conclave/election/failover/rules/replay.h"

#include <algorithm>
#include <limits>

#include "conclave/election/failover/planted_bugs.h"

namespace conclave::election {
namespace {

constexpr Duration kReplayDelayMax = std::chrono::seconds(1);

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
  if (CONCLAVE_PLANTED(stores_every_replay_lag)) backlog_ = Backlog{position, {}};
  // The position falls when a service discards data, which then never has to be applied.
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
  if (CONCLAVE_PLANTED(ignores_replay_lag)) return entry;
  if (entry.rank) entry.rank = applied_position(*entry.rank, entry.provenance.replay_lag);
  return entry;
}

bool awaits_replay(const Snapshot& snapshot) {
  if (CONCLAVE_PLANTED(hands_over_before_replay)) return false;
  const Signal& request = *snapshot.pending_request();
  const Entry* successor = snapshot.holder_of(request.to);
  return !request.force && successor != nullptr && successor->follower.has_replay_lagged &&
         successor->follower.replayed_for_request != snapshot.request_revision;
}

}  // namespace conclave::election
