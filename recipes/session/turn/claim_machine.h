#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/machine/actions.h"
#include "conclave/session/fence.h"
#include "conclave/store/lasting_refusal.h"
#include "conclave/store/store.h"

namespace conclave::session {

using machine::is_transient;
using machine::kRequestTimeout;
using machine::SendTxn;
using machine::StartWatch;
using machine::StopWatch;
using machine::WatchId;

// The current time and the session's expiry, which the driver passes to a claim's machine.
struct Moment {
  Instant now;
  Instant valid_until;             // of the session
  std::int64_t wall_clock_ms = 0;  // since 1970; it may jump

  bool session_valid() const { return now < valid_until; }
};

using KeySet = std::set<std::string>;

// Asks the session to remove a key. The session retries for as long as it lives.
struct RemoveKey {
  std::string key;
  std::int64_t create_revision = 0;  // 0: not known
  // A request that creates the key may still be under way, so the session has to watch for the key
  // after it has removed it.
  bool uncertain = false;
  std::vector<Op> with{};  // carried out in the same transaction, if the key is there
  // The key has no lease, so it never expires. The claim therefore retries the removal for as long
  // as the claim exists, even after the session has ended. Such a key must not be `uncertain`,
  // because nobody may be left to watch for it: use `prerequisite`.
  bool outlives_session = false;
  // A key without which no delayed request can create `key`. The same transaction deletes it,
  // whether `key` exists or not.
  std::string prerequisite{};
  std::string queue{};                   // the prefix of the lock's queue, if the key is a lock's
  std::int64_t written_by_revision = 0;  // unless 0, a key that was written later stays
  LeaseId lease = 0;                     // unless 0, a key that is not on this lease stays
};

// A lock or a permit begins on a fast path: it opens no watch of its own, which would cost more
// than a short wait or hold. It leaves the fast path, and opens them, after these times.
constexpr Duration kFastPathWait = std::chrono::seconds(1);
constexpr Duration kFastPathHold = std::chrono::milliseconds(25);

// A healthy store may need this long. So a shorter time-out limits only the wait for others.
constexpr Duration kFirstAttemptTime = std::chrono::seconds(1);

// Asks for the events after a revision, from a watch that the session keeps (kept_watches.h), in
// place of the one followed so far. Its notices have the id kFollowed.
struct Follow {
  Watch watch;
  std::int64_t after = 0;
  std::string only_key{};      // of the watched range; empty: all
  bool is_additional = false;  // keeps the watches that are followed already
};
struct StopFollowing {};
constexpr WatchId kFollowed{UINT32_MAX};

// The facts that a claim's machine reports.

// Another contender is ahead of this one.
struct Waiting {
  std::string predecessor;
  bool far = false;  // it is not the next in line
};
struct Granted {
  Fence fence;
};
// The wait has ended without a grant.
struct Ended {
  Error error;
};
// The claim was lost while it was held.
struct ClaimLost {
  Error reason;
};

using ClaimAction = std::variant<SendTxn, StartWatch, StopWatch, Follow, StopFollowing, RemoveKey,
                                 Waiting, Granted, Ended, ClaimLost>;

// The state machine of a Claim: it acquires, holds and releases something tied to a session, such
// as a lock or a permit. machine/driver.h explains machines. After each input the driver executes
// take_actions() and arms a timer for timer().
//
// This class keeps the phase, the one request that may be under way, and the times of the retry
// and the deadline. A subclass decides what to ask, and what follows from the answer.
class ClaimMachine {
 public:
  enum class Phase : std::uint8_t {
    idle,
    entering,
    waiting,
    holding,
    // The user's wait has ended, but the machine needs the response to an in-flight request to know
    // which keys to remove.
    abandoned,
    ended,
  };

  virtual ~ClaimMachine() = default;

  virtual void start(Moment moment) = 0;
  void on_txn(Moment moment, std::uint64_t request, const Result<TxnResult>& answer);
  virtual void on_watch(Moment moment, WatchId watch, const WatchNotice& notice) = 0;
  virtual void on_timer(Moment moment) = 0;
  virtual void on_session_lost(const Error& reason) = 0;
  // Ends a wait; does nothing in any other phase.
  void cancel();
  // Gives back what is held; does nothing in any other phase.
  virtual void release() = 0;

  std::vector<ClaimAction> take_actions() { return std::exchange(actions_, {}); }
  virtual Instant timer() const;  // Instant::max(): none

  Phase phase() const { return phase_; }
  Instant deadline() const { return deadline_; }
  // The key that exists as long as the claim is held: guards compare its create revision.
  virtual const std::string& key() const = 0;
  virtual void list_keys(KeySet& keys) const { keys.insert(key()); }  // as in SessionMember
  // Whether a granted claim stays held after its session ends.
  virtual bool outlives_session() const { return false; }
  // Whether it has ended, no request of it can still create a key, and nobody else has touched one.
  virtual bool ended_cleanly() const { return false; }

 protected:
  // `name` is for messages, and `deadline` is that of the wait.
  ClaimMachine(std::string name, Instant deadline) : name_(std::move(name)), deadline_(deadline) {}

  // These get the answer to the latest request: the first while the machine waits or holds, and the
  // second if the wait was abandoned. The phase is then `ended`.
  virtual void on_answer(Moment moment, const Result<TxnResult>& answer) = 0;
  virtual void settle_abandoned(const Result<TxnResult>& answer) = 0;
  // Ends the wait, and removes the keys that it may have created.
  virtual void leave(Error error) = 0;

  bool underway() const { return phase_ == Phase::entering || phase_ == Phase::waiting; }
  // The first attempt may outlast the deadline. End it once the store shows that we have to wait.
  void begin_first_attempt(Instant now) { ends_at_ = std::max(deadline_, now + kFirstAttemptTime); }
  void end_first_attempt() { ends_at_ = deadline_; }
  bool may_outlast_deadline() const { return ends_at_ > deadline_; }
  bool has_timed_out(Instant now) const { return now >= ends_at_; }
  void send(Instant now, Txn txn, std::string queue = {});  // as in SendTxn
  void retry(Instant now, const Error& error);
  // The error of a wait that has reached its deadline.
  Error timeout_error(const std::string& note = {}) const;

  Phase phase_ = Phase::idle;
  bool pending_ = false;   // the answer to the latest request has not come yet
  bool answered_ = false;  // the store has answered the last request
  Error last_error_{Errc::unavailable, "no answer from the cluster"};
  Instant retry_at_ = Instant::max();
  Backoff backoff_ = machine::kRetryBackoff;
  LastingRefusal refusal_;
  std::vector<ClaimAction> actions_;

 private:
  std::string name_;
  Instant deadline_;
  Instant ends_at_ = deadline_;
  std::uint64_t request_ = 0;  // the id of the latest request
};

// The error for an answer that lacks the results which the request has asked for.
Error malformed_answer();

}  // namespace conclave::session
