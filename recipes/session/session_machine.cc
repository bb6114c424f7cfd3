// A session is safe because its validity counts from the sending of a request, which the store
// cannot have received earlier. So the session ends here before its lease can end there, unless the
// owner vouches for it. While it is open, a renewal is scheduled, and it wakes up when its validity
// ends. Once it is lost, it never opens or renews again. timer() checks this after each step.

#include "conclave/session/session_machine.h"

#include <algorithm>
#include <string>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/check.h"

namespace conclave::session {
namespace {

using namespace std::chrono_literals;

using machine::is_transient;

constexpr Duration kGrantRetry = 100ms;
constexpr Duration kGrantTimeout = 1s;
constexpr Duration kFirstShortGrantDelay = 250ms;
constexpr Duration kSearchPausePerKey = 10ms;
constexpr Duration kSearchInterval = 30s;

std::optional<Error> refused_renewal(const Error& error) {
  const bool is_login = error.reason == ErrorReason::login_refused;
  if (!is_login && (is_transient(error.code) || error.code == Errc::not_found)) return std::nullopt;
  const std::string what = is_login ? "the login that a renewal needs" : "to renew the session";
  return Error{Errc::session_lost, "the cluster refuses " + what + ": " + error.message,
               error.reason == ErrorReason::none ? ErrorReason::renewal_overdue : error.reason};
}

}  // namespace

Error overdue_renewal_error() {
  return {Errc::session_lost, "no renewal was acknowledged in time", ErrorReason::renewal_overdue};
}

Duration default_margin(Duration ttl) {
  return std::max<Duration>(ttl / 10, 200ms);
}

SessionMachine::SessionMachine(SessionConfig config, Random random)
    : config_(config), random_(random) {
  CONCLAVE_CHECK(config_.ttl >= 1s && config_.margin >= 0s && config_.margin < config_.ttl,
                 "a session's margin must leave something of its TTL");
}

void SessionMachine::draw_lease() {
  do {
    lease_ = static_cast<LeaseId>(random_.next() >> 1);
  } while (lease_ == 0);
}

void SessionMachine::open(Instant now) {
  CONCLAVE_CHECK(phase_ == Phase::idle, "a session opens once");
  phase_ = Phase::opening;
  open_deadline_ = now + config_.open_timeout;
  draw_lease();
  send_grant(now);
}

// The grant is often a client's first write, so nobody knows yet whether silence means a slow
// cluster or a frozen member. So the first attempt waits as long as the user allows, while short
// ones beside it look for another member. The store grants an id only once.
void SessionMachine::send_grant(Instant now) {
  awaits_grant_ = true;
  const bool is_short = grant_unknown_;
  next_send_ = is_short ? Instant::max() : now + kFirstShortGrantDelay;
  const Instant end = is_short ? std::min(now + kGrantTimeout, open_deadline_) : open_deadline_;
  actions_.emplace_back(SendGrant{lease_, config_.ttl, end});
}

void SessionMachine::send_renew(Instant now) {
  const Duration ttl = granted_ttl_ > 0s ? granted_ttl_ : config_.ttl;
  // Several renewals may be in flight; validity counts from the newest acknowledged one.
  actions_.emplace_back(SendRenew{lease_, now + ttl});
  ++renewals_sent_;
  next_send_ = now + ttl / 12;
}

void SessionMachine::set_relaxed(Instant now, bool relaxed) {
  relaxed_ = relaxed;
  if (relaxed || phase_ != Phase::open) return;
  next_send_ = std::min(next_send_, renewal_due_);
  catching_up_ = renewal_due_ <= now;
}

void SessionMachine::vouch(Instant now, Instant until) {
  if (phase_ == Phase::open && !expire(now)) vouched_until_ = until;
}

void SessionMachine::on_cluster(Instant now, std::uint64_t cluster_id) {
  if (cluster_id == 0 || cluster_id == cluster_id_) return;
  if (phase_ == Phase::opening) cluster_id_ = cluster_id;
  if (phase_ != Phase::open) return;
  lose(now, {Errc::session_lost,
             "another cluster answers (" + hex(cluster_id) + " instead of " + hex(cluster_id_) +
                 "), which knows nothing of this session",
             ErrorReason::store_replaced});
}

void SessionMachine::on_grant(Instant now, const Result<Grant>& answer) {
  if (phase_ != Phase::opening || (answer && answer->id != lease_)) return;
  awaits_grant_ = false;
  if (answer) {
    granted_ = true;
    // An outage may have used up most of the TTL, and the first hold would then be lost at once.
    if (now >= answer->sent_at + answer->ttl / 2) return send_renew(now);
    return acknowledge(now, answer->sent_at, answer->ttl);
  }
  const Error& error = answer.error();
  if (machine::is_lease_taken(error)) {
    if (!grant_unknown_) {
      draw_lease();  // the id is somebody else's
      send_grant(now);
      return;
    }
    granted_ = true;  // an earlier grant of ours succeeded, and its answer was lost
    send_renew(now);
    return;
  }
  last_error_ = error;
  const bool maybe_granted = grant_unknown_ || error.code == Errc::resource_exhausted;
  if (!is_transient(error.code)) return fail_opening(error, maybe_granted);
  if (machine::may_have_been_applied(error)) grant_unknown_ = true;
  next_send_ = now + kGrantRetry;
}

void SessionMachine::acknowledge(Instant now, Instant sent_at, Duration ttl) {
  const Instant valid_until = sent_at + ttl - config_.margin;
  // Answers may come out of order, and an older one must not shorten the validity.
  if (valid_until <= valid_until_) return;
  granted_ttl_ = ttl;
  valid_until_ = valid_until;
  jeopardy_at_ = std::min(sent_at + ttl / 2, valid_until);
  const Duration interval = config_.renew_interval > 0s ? config_.renew_interval : ttl / 3;
  renewal_due_ = sent_at + interval;
  catching_up_ = false;
  refusal_.reset();
  next_send_ = std::min(relaxed_ ? sent_at + ttl / 3 : renewal_due_, valid_until);
  if (phase_ == Phase::opening) {
    if (now >= valid_until_) return send_renew(now);
    phase_ = Phase::open;
    actions_.emplace_back(Opened{});
  }
}

void SessionMachine::note_search(Instant now, std::size_t keys) {
  search_after_release_at_ = now + kSearchPausePerKey * static_cast<Duration::rep>(keys);
  search_anyway_at_ = search_after_release_at_ + kSearchInterval;
}

void SessionMachine::note_header(Instant now, const ResponseHeader& header) {
  // A force raises the revision to the time in microseconds.
  constexpr std::int64_t kSmallestJump = 1'000'000;
  // On a slow network, a second renewal is often sent before the first is answered.
  const bool was_unreachable = renewals_sent_ > 2;
  const std::int64_t rise = header.revision - header_.revision;
  const bool may_have_lost_writes =
      rise < 0 || rise >= kSmallestJump || header.raft_term != header_.raft_term || was_unreachable;
  const bool is_due = now >= (has_new_release_ ? search_after_release_at_ : search_anyway_at_);
  header_ = header;
  renewals_sent_ = 0;
  if (!is_due && !(has_released_ && may_have_lost_writes)) return;
  doubted_revision_ = header.revision;
  has_new_release_ = false;
  search_after_release_at_ = now;      // A search that fails is repeated without a pause.
  search_anyway_at_ = Instant::max();  // for good, if the store refuses the search
}

void SessionMachine::on_renew(Instant now, const Result<Renewal>& answer) {
  if (phase_ != Phase::opening && phase_ != Phase::open) return;
  if (expire(now)) return;
  if (answer) note_header(now, answer->header);
  if (answer) return acknowledge(now, answer->sent_at, answer->ttl);
  const Error& error = answer.error();
  last_error_ = error;
  refusal_ = refused_renewal(error);
  if (error.code == Errc::not_found) {
    if (phase_ == Phase::open) {
      return lose(now, {Errc::session_lost, "the store has no such lease any more",
                        ErrorReason::lease_gone});
    }
    // The lease was granted, but expired before an answer came: begin again with another id.
    grant_unknown_ = granted_ = false;
    valid_until_ = Instant::min();
    draw_lease();
    return send_grant(now);
  }
  if (!is_transient(error.code) && phase_ == Phase::opening) return fail_opening(error, true);
}

bool SessionMachine::expire(Instant now) {
  if (phase_ != Phase::open || now < valid_until()) return false;
  lose(now, refusal_.value_or(overdue_renewal_error()));
  return true;
}

void SessionMachine::lose(Instant now, Error reason) {
  phase_ = Phase::lost;
  valid_until_ = std::min(valid_until_, now);
  vouched_until_ = Instant::min();
  next_send_ = Instant::max();
  loss_ = reason;
  actions_.emplace_back(Lost{std::move(reason)});
  if (config_.leave_lost_lease) return;
  // Revoke the lease, so that others need not wait until it expires. One attempt is enough: if the
  // request is lost, the lease still expires.
  actions_.emplace_back(SendRevoke{lease_, now + config_.close_timeout});
}

void SessionMachine::fail_opening(Error error, bool maybe_granted) {
  phase_ = Phase::closed;
  next_send_ = Instant::max();
  valid_until_ = Instant::min();
  if (maybe_granted) {
    actions_.emplace_back(SendRevoke{lease_, open_deadline_ + config_.close_timeout});
  }
  actions_.emplace_back(FailedToOpen{std::move(error)});
}

void SessionMachine::close(Instant now, Error reason) {
  switch (phase_) {
    case Phase::idle:
    case Phase::opening:
      return fail_opening(std::move(reason), phase_ == Phase::opening);
    case Phase::open:
      phase_ = Phase::closing;
      valid_until_ = std::min(valid_until_, now);
      vouched_until_ = Instant::min();
      close_deadline_ = now + config_.close_timeout;
      next_send_ = Instant::max();
      loss_ = reason;
      actions_.emplace_back(Lost{std::move(reason)});
      actions_.emplace_back(SendRevoke{lease_, close_deadline_});
      return;
    case Phase::lost:
      phase_ = Phase::closed;
      actions_.emplace_back(Closed{{}});
      return;
    case Phase::closing:
    case Phase::closed:
      return;
  }
}

void SessionMachine::on_revoke(Instant now, const Result<void>& answer) {
  if (phase_ != Phase::closing) return;
  const bool gone = answer || answer.error().code == Errc::not_found;
  if (!gone && answer.error().code == Errc::unavailable && now + kGrantRetry < close_deadline_) {
    next_send_ = now + kGrantRetry;
    return;
  }
  phase_ = Phase::closed;
  actions_.emplace_back(Closed{gone ? Result<void>{} : answer});
}

void SessionMachine::on_timer(Instant now) {
  if (phase_ == Phase::opening && now >= open_deadline_) return fail_opening(last_error_, true);
  if (expire(now)) return;
  if (now < next_send_) return;
  if (phase_ == Phase::opening && !granted_) {
    if (awaits_grant_) grant_unknown_ = true;
    return send_grant(now);
  }
  if (phase_ == Phase::opening || phase_ == Phase::open) return send_renew(now);
  if (phase_ == Phase::closing) {
    next_send_ = Instant::max();
    actions_.emplace_back(SendRevoke{lease_, close_deadline_});
  }
}

std::vector<SessionAction> SessionMachine::take_actions() {
  return std::exchange(actions_, {});
}

Instant SessionMachine::timer() const {
  Instant at = next_send_;
  if (phase_ == Phase::opening) at = std::min(at, open_deadline_);
  if (phase_ == Phase::open) {
    at = std::min(at, valid_until());
    CONCLAVE_CHECK(!loss_, "a session that was lost stays lost");
    CONCLAVE_CHECK(next_send_ != Instant::max(), "an open session has a renewal scheduled");
    CONCLAVE_CHECK(at <= valid_until(), "an open session wakes up when its validity ends");
  } else {
    CONCLAVE_CHECK(vouched_until_ == Instant::min(), "only an open session is vouched for");
    CONCLAVE_CHECK(phase_ != Phase::lost || at == Instant::max(), "a lost session sends no more");
  }
  return at;
}

}  // namespace conclave::session
