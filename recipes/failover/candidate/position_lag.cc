#include "conclave/failover/candidate/position_lag.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "conclave/failover/rules/data_loss.h"
#include "conclave/failover/rules/eligibility.h"
#include "conclave/failover/rules/succession.h"
#include "conclave/failover/rules/verdict.h"

namespace conclave::election {
namespace {

// A candidate with a deadline stops waiting for better candidates this long before the deadline.
constexpr Duration kCampaignTime = std::chrono::seconds(1);
constexpr int kReadingsInStepMin = 5;
// A service counts as hung if it responds to a position query this much later than usual.
constexpr Duration kHangMin = std::chrono::seconds(3);

}  // namespace

void PositionLag::on_reading(Instant now, const Entry& own, Rank position,
                             std::int64_t replay_lag) {
  const Instant before = queries_.answered_at();
  const Duration interval = before == Instant{} ? Duration{} : now - before;
  if (interval > std::exchange(answer_interval_, interval) + kHangMin) is_well_ = false;
  const Rank leaders = std::exchange(leaders_at_reading_, history_.view().leader_position());
  const bool is_in_step = leaders && position >= leaders && position > own.position;
  readings_in_step_ = is_in_step ? std::min(readings_in_step_ + 1, kReadingsInStepMin) : 0;
  if (position) replay_.on_reading(now, *position, replay_lag);
  // Calling lag_of() twice adds the replication lag and the replay lag without an overflow.
  unapplied_.reset();
  if (position && leaders_at_reading_)
    unapplied_ = lag_of(-replay_lag, lag_of(*position, *leaders_at_reading_));
  is_lag_checked_ = false;
}

void PositionLag::advance(Instant now, const Snapshot& snapshot, const Entry& own,
                          const Placement& placement, std::int64_t request) {
  const History& view = history_.view();
  note_replay(now, request);
  // Check whether we lag by more than max_lag, in which case we must leave the queue. Do not mark
  // the successor in a hand-over as lagging, because the leader will wait for it to catch up.
  const bool is_final = view.vacant_after() != 0 && has_fresh_position(view, own);
  if (is_final || was_read_behind_ || (!is_lag_checked_ && request == 0)) {
    was_read_behind_ = exceeds_max_lag(view, own.position, own.max_lag);
  }
  is_lag_checked_ = true;
  note_recovery(now, own);
  // Do not start the wait for a better candidate while failover is paused, as nobody can be
  // elected.
  if (can_lead(snapshot, own, When::ever) &&
      !is_held_by_pause(snapshot, view, placement.queue_key)) {
    if (awaits_loading(snapshot, view, own)) first_ttl_ends_.reset();
    note_first_ttl(now, own, placement);
  }
}

void PositionLag::add_to(Entry& own) const {
  own.in_first_ttl = in_first_ttl_;
  own.follower.keeps_up = keeps_up(own);
  own.provenance.replay_lag = replay_.lag_if_slow();
  own.follower.has_replay_lagged = replay_.has_lagged();
  const bool is_read = !own.reading.is_missing && !own.reading.is_outdated;
  if (replay_.has_lagged() && replay_.is_prompt() && is_read) {
    own.follower.replayed_for_request = successor_request_;
  }
}

// Whether this follower keeps up with the leader, and so may publish its position less often. This
// is false whenever the position could decide who leads.
bool PositionLag::keeps_up(const Entry& own) const {
  const Snapshot* snapshot = context_.reader.snapshot();
  if (readings_in_step_ < kReadingsInStepMin || !own.settings.must_follow || snapshot == nullptr)
    return false;
  const Place* leader = snapshot->acting_leader();
  if (leader == nullptr || leader->term() != own.synced) return false;
  if (role_.state() != CandidateRole::State::idle || role_.reason() != Reason::none) return false;
  if (replay_.lag_if_slow() != 0) return false;
  if (own.reading.is_outdated || history_.view().pause || snapshot->pending_request() != nullptr)
    return false;
  return std::ranges::all_of(snapshot->running(), [](const Entry* each) {
    return each->supports.pacing && !each->settings.preempts;
  });
}

// The leader keeps serving until its successor confirms that little is left to replay.
void PositionLag::note_replay(Instant now, std::int64_t request) {
  const bool is_new = std::exchange(successor_request_, request) != request;
  if (request == 0 || !replay_.has_lagged()) return;
  if (!is_new) return queries_.poll(now);
  replay_.measure_anew();
  queries_.ask(now);
}

// A service that hangs during a failover might have missed writes, and without max_lag it could
// still be elected. So restart the wait for a better candidate when position queries begin to fail,
// and again when they recover. Each restart happens only once per failover, so the wait ends.
void PositionLag::note_silence(const Entry& own) {
  const TermId ended = history_.view().vacant_after();
  if (ended == 0) return;
  if (own.reading.is_missing && std::exchange(silent_after_, ended) != ended)
    first_ttl_ends_.reset();
  // Treat an unhealthy service as if its position queries had already recovered. This is safe,
  // because the restarted wait for a better candidate begins only once the health check passes.
  const bool comes_back = silent_after_ == ended && (!own.reading.is_missing || !role_.may_lead());
  if (comes_back && std::exchange(back_after_, ended) != ended) first_ttl_ends_.reset();
}

// Notes when the service has become healthy, or has ended a hang. Only the first recovery during a
// failover counts, so that a service which keeps failing does not wait for ever.
void PositionLag::note_recovery(Instant now, const Entry& own) {
  const bool is_well = role_.may_lead() && (is_well_ || !own.reading.is_missing);
  if (std::exchange(is_well_, is_well) || !is_well) return;
  const TermId ended = history_.view().vacant_after();
  if (ended == 0 || std::exchange(recovered_after_, ended) != ended) recovered_at_ = now;
}

void PositionLag::note_first_ttl(Instant now, const Entry& own, const Placement& placement) {
  const CandidateConfig& config = context_.config;
  if (!config.max_lag) note_silence(own);
  if (!first_ttl_ends_ && role_.may_lead()) {
    const Duration left = std::max(placement.deadline, now) - now;
    first_ttl_ends_ = std::min(std::max(now, placement.may_enter_at) + config.ttl,
                               placement.deadline - std::min(kCampaignTime, left / 2));
  }
  // Whatever restarted our service may be restarting better candidates too. So if our service is
  // known to be behind, wait for those candidates for one TTL after the recovery, as after a start.
  const History& view = history_.view();
  const bool waits_anew =
      view.vacant_after() != 0 && (own.position < view.leader_position() || !is_in_sync(view, own));
  if (first_ttl_ends_ && waits_anew) {
    first_ttl_ends_ = std::max(
        *first_ttl_ends_, std::min(recovered_at_ + config.ttl, placement.deadline - kCampaignTime));
  }
  in_first_ttl_ = config.rank_changes && !config.first_campaign.only_if_free &&
                  !(first_ttl_ends_ && context_.is_due_else_wake(now, *first_ttl_ends_));
}

}  // namespace conclave::election
