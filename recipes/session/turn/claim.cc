#include "conclave/session/turn/claim.h"

#include <algorithm>
#include <utility>

#include "conclave/store/caller_runs.h"

namespace conclave::session {
namespace {

Error overdue_error() {
  return {Errc::not_held, "no heartbeat came in time"};
}

Error take_error(std::optional<Error>& kept) {
  std::optional<Error> error = std::exchange(kept, std::nullopt);
  CONCLAVE_CHECK(error.has_value(), "an error has been kept");
  return std::move(*error);
}

}  // namespace

Error error_of_wait(Error error, Duration waited) {
  if (error.code != Errc::unavailable || waited >= kFirstAttemptTime) return error;
  return {Errc::timed_out, "the wait timed out before the cluster had answered"};
}

Claim::Claim(std::shared_ptr<SessionCore> session, MakeMachine make_machine, bool reuses_keys)
    : Driver(session->store()),
      session_(std::move(session)),
      make_machine_(std::move(make_machine)),
      returns_nonce_(reuses_keys) {}

void Claim::start(Done done, std::function<void()> waiting) {
  started_at_ = executor().now();
  wait_done_ = std::move(done);
  waiting_ = std::move(waiting);
  if (!has_nonce_) nonce_ = returns_nonce_ ? session_->borrow_nonce() : session_->draw_nonce();
  machine_ = make_machine_(session_->lease(), nonce_);
  set_need(RenewalNeed::full);
  key_ = machine_->key();
  outlives_session_ = machine_->outlives_session();
  session_->enlist(shared_from_this());
  machine_->start(session_->moment());
  run();
}

bool Claim::valid() const {
  return held_.load() && (outlives_session_ || session_->valid()) && !is_overdue();
}

Instant Claim::valid_until() const {
  if (!held_.load()) return Instant::min();
  return std::min(heartbeat_.due(), outlives_session_ ? Instant::max() : session_->valid_until());
}

void Claim::expect_heartbeat(Duration within, std::function<void()> on_overdue) {
  if (!executor().runs_here() || !heartbeat_.expect(executor().now(), within)) return;
  caller_runs::post_to_own_thread(executor(),
                                  [self = shared_from_this(), on_overdue = std::move(on_overdue)] {
                                    self->heartbeat_.set_on_overdue(on_overdue);
                                    self->check_heartbeat();
                                  });
}

void Claim::check_heartbeat() {
  heartbeat_.cancel_timer(executor());
  // Do not test `held_`: it turns false when one of several locks is lost, while we hold the rest.
  if (machine_->phase() != ClaimMachine::Phase::holding) return;
  const auto check_again = machine::if_alive(*this, [this] { check_heartbeat(); });
  if (!heartbeat_.expire_or_wait(executor(), check_again)) return;
  // Report the loss first, so that the holder knows before the next waiter gets the lock.
  report(ClaimLost{overdue_error()});
  machine_->release();
  run();
}

std::optional<Error> Claim::why_lost() const {
  // report(ClaimLost) sets `is_lost_` before it clears `held_`. Read them in the opposite order, or
  // we could see both as false and miss the loss.
  const bool is_held = held_;
  if (is_lost_) return first_loss_;
  if (is_held && is_overdue()) return overdue_error();
  return is_held && !outlives_session_ ? session_->why_lost() : std::nullopt;
}

void Claim::cancel() {
  if (!machine_) return;
  machine_->cancel();
  run();
}

void Claim::release(Instant deadline, Done done) {
  if (is_overdue()) check_heartbeat();
  if (!machine_ || machine_->phase() != ClaimMachine::Phase::holding) {
    if (const auto reason = std::exchange(loss_, std::nullopt)) return done(*reason);
    return done({});
  }
  held_ = false;
  count_hold();
  release_done_ = std::move(done);
  const auto give_up = [this] {
    grace_timer_ = 0;
    const std::string effect =
        outlives_session_ ? key_ + " may still be held" : "the key goes with the session";
    finish_release(Error{Errc::unknown_outcome, "no answer to the release; " + effect});
  };
  grace_timer_ = executor().run_at(deadline, machine::if_alive(*this, give_up));
  machine_->release();
  run();
}

void Claim::end_hold(Instant deadline, std::function<void()> done) {
  const auto ended = [done = std::move(done)](const auto&) { done(); };
  if (!last_commit_.needs_resignation()) return release(deadline, ended);
  last_commit_.resign();
  // This wait never succeeds. It fails, and so calls `done`, when the claim ends or time runs out.
  add_wait({.deadline = deadline, .attempt = [] { return false; }, .fail = ended});
}

void Claim::commit_and_release(Txn txn, Instant deadline, Store::Done<TxnResult> done) {
  if (is_overdue()) check_heartbeat();
  const auto end_with = [self = shared_from_this(), deadline,
                         done](const Result<TxnResult>& answer) {
    self->end_hold(deadline, [done, answer] { done(answer); });
  };
  // If the claim is no longer held, answer as if the transaction's guard had failed.
  if (is_lost_ || machine_->phase() != ClaimMachine::Phase::holding) return end_with(TxnResult());
  if (!last_commit_.begin()) return done(TxnResult());
  if (last_commit_.needs_resignation()) return store().txn(std::move(txn), deadline, end_with);

  const auto last = std::make_shared<LastCommit::Pending>(LastCommit::Pending{std::move(done)});
  last_commit_.collect_removals_in(last.get());
  release(deadline, [last](const Result<void>&) { last->finish_part(); });
  last_commit_.collect_removals_in(nullptr);
  // Put the deletes first, because conclaved recognizes a lock release by its first operation. The
  // server then lets the writes that follow share one disk sync.
  for (const RemoveKey& own : last->keys) txn.success.emplace(txn.success.begin(), Delete{own.key});
  store().txn(std::move(txn), deadline,
              [self = shared_from_this(), last](Result<TxnResult> answer) {
                self->settle_last_commit(last->keys, answer);
                last->answer = std::move(answer);
                last->finish_part();
              });
}

void Claim::settle_last_commit(const std::vector<RemoveKey>& keys, Result<TxnResult>& answer) {
  const bool has_deleted = answer && answer->succeeded && answer->results.size() > keys.size();
  if (has_deleted) {
    answer->results.erase(answer->results.begin(), answer->results.begin() + std::ssize(keys));
  } else {
    returns_nonce_ = false;  // the transaction may still be applied, so do not reuse the keys
  }
  for (const RemoveKey& own : keys) {
    // If a delayed request may still create the key (`uncertain`), remove_key() must watch for it.
    if (has_deleted && !own.uncertain) {
      on_removed(own.key == key_, {.found = true, .first_attempt = true});
    } else {
      remove_key(own);
    }
  }
}

void Claim::on_session_lost(const Error& reason) {
  if (!machine_) return;
  machine_->on_session_lost(reason);
  run();
  if (remover_) return;
  // A session that has ended deletes no more keys, so stop waiting for the removals.
  removals_ = 0;
  if (ended_) finish_wait(take_error(ended_));
  if (release_done_) finish_release(Error{Errc::session_lost, reason.message, reason.reason});
}

void Claim::after_actions() {
  return_nonce_if_clean();
  finish_wait_if_clean();
  leave_session_if_done();
}

void Claim::report(RemoveKey remove) {
  ++removals_;
  if (!last_commit_.withhold(remove)) remove_key(std::move(remove));
}

void Claim::remove_key(RemoveKey remove) {
  auto removed = machine::if_alive(*this, [this, own_key = remove.key == key_](Removed outcome) {
    on_removed(own_key, outcome);
  });
  if (!remove.outlives_session) {
    return session_->remove_key(std::move(remove), std::move(removed));
  }
  remover_ = std::make_shared<KeyRemover>(session_->merger(), std::move(remove), std::move(removed),
                                          [] {});
  remover_->start();
}

void Claim::report(Follow follow) {
  if (!follow.is_additional) report(StopFollowing{});
  auto sink = machine::if_alive(*this, [this](const WatchNotice& notice) {
    if (stopped()) return;
    before_answer();
    machine_->on_watch(present(), kFollowed, notice);
    run();
  });
  subscriptions_.push_back(session_->watches().subscribe(std::move(follow.watch), follow.after,
                                                         std::move(sink), follow.only_key));
  for (const WatchNotice& notice : std::exchange(subscriptions_.back().earlier, {})) {
    machine_->on_watch(present(), kFollowed, notice);
  }
}

void Claim::report(StopFollowing) {
  for (KeptWatches::Subscription& one : subscriptions_) session_->watches().unsubscribe(one);
  subscriptions_.clear();
}

void Claim::report(const Waiting& waiting) {
  set_need(waiting.far ? RenewalNeed::low : RenewalNeed::full);
  if (waiting_) waiting_();
}

void Claim::report(const Granted& granted) {
  set_need(RenewalNeed::full);
  fence_ = granted.fence;
  seen_revision = fence_.revision;
  held_ = true;
  finish_wait({});
}

void Claim::report(Ended ended) {
  const Instant end = std::clamp(machine_->deadline(), started_at_, executor().now());
  ended_ = error_of_wait(std::move(ended.error), end - started_at_);
  const auto give_up = [this] {
    grace_timer_ = 0;
    if (ended_) finish_wait(take_error(ended_));
    leave_session_if_done();
  };
  grace_timer_ =
      executor().run_at(executor().now() + kRemovalGrace, machine::if_alive(*this, give_up));
}

void Claim::report(ClaimLost lost) {
  // After commit_and_release(), the resignation deletes the key on purpose, which is no loss.
  if (last_commit_.needs_resignation() && last_commit_.has_begun()) return count_hold();
  if (!is_lost_) first_loss_ = lost.reason;
  is_lost_ = true;
  held_ = false;
  loss_ = std::move(lost.reason);
  count_hold();
  caller_runs::request_stop(executor(), lost_);
}

void Claim::set_need(RenewalNeed need) {
  session_->change_need(std::exchange(need_, need), need);
}

void Claim::count_hold() {
  const std::optional<Instant> since = std::exchange(held_since_, std::nullopt);
  if (since) store().monitor()->count_hold(executor().now() - *since);
}

// Returns the nonce (the random part of our key names) to the session for reuse. Call this before
// telling the user that the claim has ended, so that the user's next claim can get the nonce.
void Claim::return_nonce_if_clean() {
  if (!returns_nonce_ || removals_ > 0 || !machine_->ended_cleanly()) return;
  returns_nonce_ = false;
  session_->return_nonce(nonce_);
}

void Claim::on_removed(bool own_key, Removed removed) {
  if (removals_ > 0) --removals_;
  if (own_key) own_key_found_ = removed.found;
  if (!removed.found || !removed.first_attempt) returns_nonce_ = false;
  return_nonce_if_clean();
  if (release_done_ && removals_ == 0 && loss_) {
    finish_release(take_error(loss_));
  } else if (release_done_ && removals_ == 0) {
    finish_release(own_key_found_ ? Result<void>{}
                                  : Error{Errc::not_held, "somebody else had deleted " + key_});
  }
  finish_wait_if_clean();
  leave_session_if_done();
}

void Claim::finish_wait_if_clean() {
  if (!ended_ || removals_ > 0 || machine_->phase() == ClaimMachine::Phase::abandoned) return;
  finish_wait(take_error(ended_));
}

void Claim::finish_wait(Result<void> result) {
  executor().cancel(std::exchange(grace_timer_, 0));
  waiting_ = nullptr;
  const Done done = std::exchange(wait_done_, nullptr);
  if (!done) return;
  if (Monitor* monitor = store().monitor()) {
    const Instant now = executor().now();
    monitor->count_wait(now - started_at_, result.has_value());
    if (result) held_since_ = now;
  }
  done(std::move(result));
}

void Claim::finish_release(Result<void> result) {
  executor().cancel(std::exchange(grace_timer_, 0));
  if (result && !loss_ && machine_->phase() == ClaimMachine::Phase::ended) is_released_ = true;
  if (const Done done = std::exchange(release_done_, nullptr)) done(std::move(result));
  leave_session_if_done();
}

void Claim::leave_session_if_done() {
  if (machine_->phase() != ClaimMachine::Phase::ended || ended_ || release_done_) return;
  if (remover_ && removals_ > 0) return;
  // Stop the watches here, on the executor: the user may destroy the claim on another thread.
  stop();
  heartbeat_.cancel_timer(executor());
  report(StopFollowing{});
  set_need(RenewalNeed::none);
  session_->dismiss(shared_from_this());
}

}  // namespace conclave::session
