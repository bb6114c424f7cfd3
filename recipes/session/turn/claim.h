#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/machine/driver.h"
#include "conclave/session/fence.h"
#include "conclave/session/session_core.h"
#include "conclave/session/turn/claim_machine.h"
#include "conclave/session/turn/heartbeat.h"
#include "conclave/session/turn/last_commit.h"
#include "conclave/store/executor.h"

namespace conclave::session {

// The error for the user of a wait that has ended with `error`. A wait that was too short for a
// round trip has timed out, and does not blame the store.
Error error_of_wait(Error error, Duration waited);

// A lock or a leadership: a user waits for it, holds it and releases it, and it ends with its
// session. Runs the recipe's ClaimMachine and tells its user about each step. No call blocks.
//
// Threads: call the methods from start() to on_session_lost() only in the executor's tasks. Any
// thread may call those from valid() to session(), and also key(), fence() and guard() once start()
// has reported success. Lifetime: shared. The session keeps the claim alive while it has work left,
// so the user may drop it at any time.
class Claim final : public machine::Driver<Claim>, public SessionMember {
 public:
  using Done = std::function<void(Result<void>)>;
  using MakeMachine =
      std::function<std::unique_ptr<ClaimMachine>(LeaseId lease, std::uint64_t nonce)>;

  // A claim delays reporting a failed wait by up to this long, so that it can remove its keys
  // first.
  static constexpr Duration kRemovalGrace = std::chrono::milliseconds(500);

  // Each claim gets a nonce that no other has had. With `reuses_keys` it may be that of an earlier
  // claim of the session, whose keys were each created and deleted at the first attempt.
  Claim(std::shared_ptr<SessionCore> session, MakeMachine make_machine, bool reuses_keys = false);

  // Makes start() use a nonce that the caller has borrowed from the session.
  void use_nonce(std::uint64_t nonce) {
    nonce_ = nonce;
    has_nonce_ = true;
  }

  // Lets the user call commit_and_release(). Call it before the user gets the claim.
  // LastCommit::allow() explains `resign`.
  void allow_last_commit(std::function<void()> resign = nullptr) {
    last_commit_.allow(std::move(resign));
  }
  bool allows_last_commit() const { return last_commit_.is_allowed(); }

  // Calls `done` once: with success when the claim is granted, otherwise with the error, as soon as
  // the claim's keys are removed or half a second has passed. The session then goes on removing
  // them. `waiting` (may be empty) is called whenever another claim comes first.
  void start(Done done, std::function<void()> waiting);
  void cancel();
  void release(Instant deadline, Done done);
  // Sends `txn`, whose compares must guard all of the claim's keys, with the deletion of those keys
  // added to it. `done` gets the answer to `txn` alone. The hold ends whatever that answer is.
  void commit_and_release(Txn txn, Instant deadline, Store::Done<TxnResult> done);
  // Like release(), but through the `resign` of allow_last_commit(), if there is one.
  void end_hold(Instant deadline, std::function<void()> done);
  bool is_lost() const { return is_lost_; }
  // Also true after a break, which leaves the key for release() to delete.
  bool needs_release() const { return machine_->phase() == ClaimMachine::Phase::holding; }
  void on_session_lost(const Error& reason) override;
  void list_keys(KeySet& keys) const override { machine_->list_keys(keys); }

  bool valid() const;
  Instant valid_until() const;
  std::optional<Error> why_lost() const;
  // See Holding::heartbeat(). `on_overdue` may be empty, and must be the same in each call.
  void expect_heartbeat(Duration within, std::function<void()> on_overdue);
  // A task that calls release() has been posted, or is about to be.
  void announce_release() {
    held_ = false;
    release_announced_ = true;
  }
  // A release has been answered, and has left nothing to report.
  bool is_released() const { return is_released_.load(); }
  bool release_announced() const { return release_announced_.load(); }
  std::stop_token lost() const { return lost_.get_token(); }
  SessionCore& session() const { return *session_; }

  const std::string& key() const { return key_; }
  Fence fence() const { return fence_; }
  Guard guard() const { return {key_, fence_}; }

  // Mod revisions of key(), with which fence.cc keeps the holder's writes in order. Both only grow.
  std::atomic<std::int64_t> seen_revision = 0;        // the latest that is known
  std::atomic<std::int64_t> unanswered_revision = 0;  // the latest that an unanswered write needs
  std::atomic<bool> is_downgraded = false;            // the writer has begun to become a reader

 private:
  friend Driver;
  ClaimMachine& machine() { return *machine_; }
  Moment present() const { return session_->moment(); }
  void before_answer() { session_->check_cluster(); }
  void after_actions();
  void transmit(SendTxn send, Store::Done<TxnResult> done) {
    session_->merger()->send(std::move(send), std::move(done));
  }

  void report(RemoveKey remove);
  void report(Follow follow);
  void report(StopFollowing);
  void report(const Waiting& waiting);
  void report(const Granted& granted);
  void report(Ended ended);
  void report(ClaimLost lost);

  void remove_key(RemoveKey remove);
  void settle_last_commit(const std::vector<RemoveKey>& keys, Result<TxnResult>& answer);
  void on_removed(bool own_key, Removed removed);
  bool is_overdue() const { return heartbeat_.is_overdue(executor()); }
  void check_heartbeat();
  void set_need(RenewalNeed need);
  void count_hold();
  void return_nonce_if_clean();
  void finish_wait_if_clean();
  void finish_wait(Result<void> result);
  void finish_release(Result<void> result);
  void leave_session_if_done();

  std::shared_ptr<SessionCore> session_;
  MakeMachine make_machine_;
  std::unique_ptr<ClaimMachine> machine_;  // created by start()
  std::uint64_t nonce_ = 0;
  bool has_nonce_ = false;  // before start()
  Instant started_at_;
  std::optional<Instant> held_since_;  // set while the store's Monitor has a hold to count
  bool returns_nonce_;
  std::vector<KeptWatches::Subscription> subscriptions_;
  RenewalNeed need_ = RenewalNeed::none;
  Done wait_done_;
  Done release_done_;
  std::function<void()> waiting_;
  std::optional<Error> ended_;           // why the wait failed; reported after key removal
  std::optional<Error> loss_;            // why the claim was lost; release() reports it
  int removals_ = 0;                     // keys that are being removed
  bool own_key_found_ = true;            // whether the removal found our key
  std::shared_ptr<KeyRemover> remover_;  // removes a key that outlives the session
  LastCommit last_commit_;
  // Limits how long the user waits for keys to be removed.
  Executor::TimerId grace_timer_ = 0;

  std::atomic<bool> held_ = false;
  std::atomic<bool> release_announced_ = false;
  std::atomic<bool> is_released_ = false;
  bool outlives_session_ = false;  // read once `held_` is set
  std::atomic<bool> is_lost_ = false;
  std::optional<Error> first_loss_;  // read once `is_lost_` is set
  std::stop_source lost_;

  std::string key_;
  Fence fence_;
  Heartbeat heartbeat_;
};

}  // namespace conclave::session
