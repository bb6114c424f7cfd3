#include "conclave/failover/commands/pause.h"

#include <utility>

#include "conclave/failover/rules/data_loss.h"
#include "conclave/failover/rules/succession.h"
#include "conclave/failover/rules/verdict.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave::election {
namespace {

std::string why_not_pausable(const Keys& keys, const Snapshot& snapshot) {
  for (const Place& place : snapshot.queue) {
    const bool is_head = &place == snapshot.head();
    const bool is_ours = session::has_our_tag(keys.queue, place.kv.key);
    if ((is_head || is_ours) && !place.entry) {
      return place.label() + " would ignore a pause: it is another client";
    }
    if (is_head && !(place.entry && place.entry->settings.may_pause)) {
      return "the leader " + place.label() +
             " cannot be paused: it runs a command, or has no hooks for a service that outlives it";
    }
  }
  return {};
}

}  // namespace

PauseMachine::PauseMachine(PauseConfig config)
    : OperatorMachine(config.name, config.deadline), config_(std::move(config)) {}

void PauseMachine::step(Clocks clocks, const Snapshot& snapshot) {
  if (!may_send()) return;
  // If the snapshot does not show the effect of the last write, this step writes again.
  is_write_open_ = false;
  config_.resumes ? resume(clocks, snapshot) : pause(clocks, snapshot);
}

void PauseMachine::time_out() {
  if (is_write_open_) {
    return end(Error{Errc::timed_out,
                     "timed out: no answer from the cluster; the request may have arrived"});
  }
  end(has_begun_
          ? Error{Errc::timed_out,
                  "timed out: the leader has not confirmed yet; the request remains in effect"}
          : Error{Errc::unavailable, why_unanswered() + "; nothing was done"});
}

void PauseMachine::pause(Clocks clocks, const Snapshot& snapshot) {
  if (const std::optional<Pause>& pause = snapshot.history.pause) {
    if (pause->resuming) {
      has_begun_ = true;
      return write(clocks, snapshot, pause->with_resuming(false));
    }
    const Place* head = snapshot.head();
    const bool may_confirm = head != nullptr && head->entry && head->entry->settings.may_pause;
    if (!may_confirm || head->entry.value().pause.is_confirmed)
      return succeed(clocks.now, snapshot);
    has_begun_ = true;
    return;
  }
  if (snapshot.queue.empty() && snapshot.ineligible.empty() && snapshot.history_revision == 0) {
    return end(Error{Errc::not_found, "there is no election " + config_.name});
  }
  if (const std::string why = why_not_pausable(keys_, snapshot); !why.empty()) {
    return refuse(clocks.now, snapshot, {Errc::mismatch, why + "; nothing was done"});
  }
  if (snapshot.pending_request() != nullptr) {
    return refuse(clocks.now, snapshot,
                  {Errc::would_block, "a hand-over is under way; nothing was done"});
  }
  // Create the history key first, so that a later --resume can cancel our write if it is delayed.
  if (snapshot.history_revision == 0 && touch_memory(clocks.now, snapshot)) return;
  has_begun_ = true;
  Txn txn;
  txn.compares = {modified_at(keys_.request, snapshot.request_revision)};
  write(clocks, snapshot, Pause{.since_ms = clocks.wall_ms}, std::move(txn));
}

void PauseMachine::resume(Clocks clocks, const Snapshot& snapshot) {
  const std::optional<Pause>& pause = snapshot.history.pause;
  if (!pause) {
    if (to_revoke_ != 0) {
      send(
          machine::SendRevoke{std::exchange(to_revoke_, 0), clocks.now + machine::kRequestTimeout});
    } else if (!snapshot.is_head(kept_key_) || snapshot.ready) {
      succeed(clocks.now, snapshot);
    }
    return;
  }
  has_begun_ = true;
  kept_key_ = pause->key;
  // Refuse to resume failover if that would lose data. If the loss comes to light after we have
  // stored our request to resume, withdraw that request first, and fail on the next step.
  if (const std::string why = config_.force ? "" : why_data_would_be_lost(snapshot); !why.empty()) {
    if (pause->resuming) return write(clocks, snapshot, pause->with_resuming(false));
    return refuse(clocks.now, snapshot, {Errc::refused, why + "; the election stays paused"});
  }
  const Term* term = snapshot.history.paused_term();
  const bool is_promoted = term != nullptr && !term->demoted;
  if (is_promoted && snapshot.holder_of(pause->key) != nullptr) {
    Pause asked = pause->with_resuming(true);
    asked.spares_restore = !config_.force;
    if (!pause->resuming || (config_.force && pause->spares_restore))
      write(clocks, snapshot, asked);
    return;
  }
  if (is_promoted && !config_.force) {
    if (pause->resuming) return write(clocks, snapshot, pause->with_resuming(false));
    return refuse(
        clocks.now, snapshot,
        {Errc::refused, "the leader " + term->leader + " has no process on " + term->host +
                            ", and its service was never demoted; start that candidate again, or "
                            "stop its service and resume with --force; the election stays paused"});
  }
  Txn txn;
  if (!pause->key.empty()) txn.success.emplace_back(Delete{.key = pause->key});
  to_revoke_ = pause->lease;
  write(clocks, snapshot, std::nullopt, std::move(txn));
}

void PauseMachine::write(Clocks clocks, const Snapshot& snapshot, std::optional<Pause> pause,
                         Txn txn) {
  History history = snapshot.history;
  history.pause = std::move(pause);
  txn.success.emplace_back(history.put(keys_.history));
  is_write_open_ = true;
  send(clocks.now, snapshot, std::move(txn));
}

void PauseMachine::refuse(Instant now, const Snapshot& snapshot, Error why) {
  if (!may_be_stored_ || bar_delayed_writes(now, snapshot)) end(std::move(why));
}

void PauseMachine::succeed(Instant now, const Snapshot& snapshot) {
  if (!bar_delayed_writes(now, snapshot)) return;
  PauseChange change{.changed = has_begun_};
  const Place* leader = snapshot.acting_leader();
  // Do not report a leader that is retrying a failed demotion, because it is about to leave.
  const bool is_leaving =
      leader != nullptr && leader->entry && leader->entry->reason == Reason::demotion_fails;
  if (leader != nullptr && !is_leaving) change.leader = leader->leader();
  end(std::move(change));
}

void PauseMachine::on_written(const Result<TxnResult>& response) {
  if (response && response->succeeded) is_write_open_ = false;
  if (response && !response->succeeded) to_revoke_ = 0;
}

}  // namespace conclave::election
