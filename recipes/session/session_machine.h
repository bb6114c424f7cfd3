#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/error.h"
#include "conclave/base/random.h"
#include "conclave/base/result.h"
#include "conclave/machine/actions.h"
#include "conclave/store/store.h"

namespace conclave::session {

struct SessionConfig {
  Duration ttl{};
  Duration margin{};  // below ttl
  Duration open_timeout{};
  Duration close_timeout{};
  Duration renew_interval{};  // 0: a third of the TTL
  // Leave a lost lease to expire by itself, so that its keys can move to the next one first.
  bool leave_lost_lease = false;
};

// The default for SessionOptions::margin: a tenth of the TTL, at least 200 ms. No working clock
// drifts by a tenth; the 200 ms allow for the coarse timers of some stores.
Duration default_margin(Duration ttl);

// How long a waiter that has lost its session pauses before it queues again with a new session.
//
// If the store was wiped or restored, the holder's key may be gone as well. The pause gives that
// holder time to notice and stop its work, before a waiter takes the lock that now seems free.
inline Duration requeue_delay(Duration ttl) {
  return std::min<Duration>(ttl / 2, std::chrono::seconds(5));
}

// The error of a waiter that finds its key gone and the store at an earlier revision.
inline Error store_went_back_error() {
  return {Errc::session_lost, "the store was wiped or restored", ErrorReason::store_replaced};
}

// Why a session is lost when its validity has run out.
Error overdue_renewal_error();

using machine::SendGrant;
using machine::SendRenew;
using machine::SendRevoke;

// The facts that the machine reports, each at most once: Opened or FailedToOpen, then Lost, then
// Closed.
struct Opened {};
struct FailedToOpen {
  Error error;
};
struct Lost {
  Error reason;
};
struct Closed {
  Result<void> result;
};
using SessionAction =
    std::variant<SendGrant, SendRenew, SendRevoke, Opened, FailedToOpen, Lost, Closed>;

// The machine of a session: takes a lease, renews it and gives it back. machine/driver.h says what
// a machine is.
//
// valid_until() = sending time of the last acknowledged grant or renewal + TTL in its answer -
// margin. The next renewal is sent renew_interval after the sending of the last acknowledged one.
// While answers are missing, one is sent every twelfth of the TTL. So the store may be away for
//
//   TTL - margin - renew_interval - the time to connect and to renew once
//
// which is 9/10 - 1/3 = 17/30 of the TTL less some 300 ms: more than half of a TTL of 5 s or
// longer.
//
// The first input at or after valid_until() ends the session, whatever it is: an answer that comes
// too late changes nothing.
class SessionMachine {
 public:
  enum class Phase : std::uint8_t { idle, opening, open, lost, closing, closed };

  // The lease id is drawn from `random`. Two processes that drew the same one would share a lease.
  SessionMachine(SessionConfig config, Random random);

  void open(Instant now);
  // Cancels a session that is still opening. If the session is open, the machine reports Lost at
  // once and then revokes the lease.
  void close(Instant now, Error reason);

  // A relaxed session renews every third of the TTL, whatever renew_interval is.
  void set_relaxed(Instant now, bool relaxed);

  // The owner knows by other means that nobody takes its place before `until`. The session then
  // stays valid and goes on renewing until that time, although its lease may expire. Each call
  // replaces the last one.
  void vouch(Instant now, Instant until);

  // A restore or a force can bring back a key that the session has released; see README.md.
  void note_release() { has_released_ = has_new_release_ = true; }
  // Set, once, if it is time to look for such keys. None of them was written after this revision.
  std::optional<std::int64_t> take_doubted_revision() {
    return std::exchange(doubted_revision_, {});
  }
  // The search has listed this many keys. The more there are, the later is the next routine search.
  void note_search(Instant now, std::size_t keys);

  // To be called before each answer, with the id of the cluster that gave it; 0: not known.
  void on_cluster(Instant now, std::uint64_t cluster_id);
  void on_grant(Instant now, const Result<Grant>& answer);
  void on_renew(Instant now, const Result<Renewal>& answer);
  void on_revoke(Instant now, const Result<void>& answer);
  void on_timer(Instant now);

  std::vector<SessionAction> take_actions();
  Instant timer() const;  // Instant::max(): none

  Phase phase() const { return phase_; }
  LeaseId lease() const { return lease_; }
  Instant valid_until() const { return std::max(valid_until_, vouched_until_); }
  // As valid_until(), but without vouch().
  Instant renewed_until() const { return valid_until_; }
  // The session is in jeopardy from this instant on, unless it is renewed before.
  Instant jeopardy_at() const { return jeopardy_at_; }
  // The reason of the fact Lost, as soon as the machine has decided on it.
  const std::optional<Error>& loss() const { return loss_; }
  // Set while the cluster refuses the renewals. It becomes the reason of the loss.
  const std::optional<Error>& refusal() const { return refusal_; }
  bool is_relaxed() const { return relaxed_; }
  // It was relaxed, and the renewal that renew_interval asks for has not been acknowledged yet.
  bool is_catching_up() const { return catching_up_; }

 private:
  void draw_lease();
  void send_grant(Instant now);
  void send_renew(Instant now);
  void acknowledge(Instant now, Instant sent_at, Duration ttl);
  void note_header(Instant now, const ResponseHeader& header);
  // Ends an open session whose time has run out; returns whether it did.
  bool expire(Instant now);
  void lose(Instant now, Error reason);
  void fail_opening(Error error, bool maybe_granted);

  SessionConfig config_;
  Random random_;
  Phase phase_ = Phase::idle;
  LeaseId lease_ = 0;
  std::uint64_t cluster_id_ = 0;  // of the cluster that granted the lease
  bool grant_unknown_ = false;    // some grant of lease_ was sent and not answered
  bool granted_ = false;
  bool awaits_grant_ = false;  // no answer has come since the last send_grant()
  Error last_error_{Errc::timed_out, "no answer from the cluster"};
  std::optional<Error> refusal_;
  std::optional<Error> loss_;
  Instant open_deadline_{};
  Instant close_deadline_{};
  Instant valid_until_ = Instant::min();
  Instant vouched_until_ = Instant::min();
  Instant jeopardy_at_ = Instant::min();
  Instant next_send_ = Instant::max();
  Instant renewal_due_ = Instant::max();  // by renew_interval
  bool relaxed_ = false;
  bool catching_up_ = false;
  Duration granted_ttl_{};
  ResponseHeader header_;  // of the last renewal that was acknowledged
  int renewals_sent_ = 0;  // since then
  bool has_released_ = false;
  bool has_new_release_ = false;  // since the last search
  Instant search_after_release_at_ = Instant::min();
  Instant search_anyway_at_ = Instant::max();
  std::optional<std::int64_t> doubted_revision_;
  std::vector<SessionAction> actions_;
};

}  // namespace conclave::session
