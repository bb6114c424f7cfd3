#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/base/check.h"
#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/failover/stored/snapshot_reader.h"
#include "conclave/machine/operation.h"

namespace conclave::election {

// The base class of an operator's commands (machine/operation.h). It watches the election, sends
// one request at a time, and lets the derived class choose each step from the newest snapshot.
//
// Each write that changes something is conditional on the history key's revision in that snapshot.
// So a delayed write cannot take effect after a later term or pause has been stored.
template <class Outcome, class... OwnEvents>
class OperatorMachine {
 public:
  using Clocks = machine::Clocks;
  using Value = Outcome;
  using Ended = machine::Ended<Value>;
  using Fact = std::variant<OwnEvents..., Ended>;
  using Action = std::variant<machine::SendGet, machine::SendTxn, machine::SendRevoke,
                              machine::StartWatch, machine::StopWatch, OwnEvents..., Ended>;

  virtual ~OperatorMachine() = default;

  void start(Clocks clocks) {
    if (!has_name_) return end(Error{Errc::invalid_argument, "a name must not be empty"});
    started_at_ = clocks.now;
    answer_by_ = clocks.now + kFirstResponseTimeout;
    reader_.want(clocks.now, SnapshotReader::Interest::entries);
    advance(clocks);
  }
  void on_get(Clocks clocks, std::uint64_t request, const Result<GetResult>& response) {
    outage_ =
        !response && response.error().code == Errc::unavailable ? response.error().message : "";
    if (const auto read = reader_.on_get(clocks.now, request, response); !read) {
      end_with_refusal(read.error());
    }
    advance(clocks);
  }
  void on_watch(Clocks clocks, machine::WatchId watch, const WatchNotice& notice) {
    if (const auto heard = reader_.on_watch(clocks.now, watch, notice); !heard) {
      end_with_refusal(heard.error());
    }
    advance(clocks);
  }
  void on_txn(Clocks clocks, std::uint64_t, const Result<TxnResult>& response) {
    is_sending_ = false;
    if (std::exchange(is_touching_, false)) return on_touched(clocks, response);
    if (!response) {
      const Error& error = response.error();
      if (!machine::is_transient(error.code)) return end_with_refusal(error);
      if (machine::may_have_been_applied(error)) may_be_stored_ = true;
      send_at_ = clocks.now + kPauseBeforeAskingAgain;
    } else if (response->succeeded) {
      may_be_stored_ = true;
    }
    on_written(response);
    reader_.refresh(clocks.now);
    advance(clocks);
  }
  // While failover is paused, a special lease keeps the leader's keys, and resuming revokes that
  // lease. The revocation fails if the operator lacks permission for the leader's registry key.
  // Ignore the failure, because the next leader overwrites the registry key anyway.
  void on_revoke(Clocks clocks, const Result<void>&) {
    is_sending_ = false;
    advance(clocks);
  }
  void on_timer(Clocks clocks) {
    reader_.on_timer(clocks.now);
    advance(clocks);
  }
  // Called only when the caller cancels. A passed deadline is handled by time_out() instead.
  void give_up(Clocks, bool /*cancelled*/) {
    if (!may_be_stored_ && !is_sending()) return fail(Errc::cancelled, "cancelled");
    end(Error{Errc::cancelled, "the wait was cancelled; the request may be in effect"});
  }

  std::vector<Action> take_actions() { return std::exchange(actions_, {}); }
  Instant timer() const {
    return std::min({answer_by_, deadline_, send_at_, wake_at_, reader_.timer()});
  }

 protected:
  // `unfinished` describes, for error messages, what the command waits for after its write.
  OperatorMachine(const std::string& name, Instant deadline,
                  std::string unfinished = "the leader has not confirmed yet")
      : keys_(name),
        unfinished_(std::move(unfinished)),
        has_name_(!name.empty()),
        deadline_(deadline),
        reader_(name) {}

  // Chooses the next step. Not called while a request is in flight.
  virtual void step(Clocks clocks, const Snapshot& snapshot) = 0;
  // Receives the response to send(), unless the store has refused with a permanent error.
  virtual void on_written(const Result<TxnResult>& response) {
    if (response && response->succeeded) is_stored_ = true;
  }
  // Called when the deadline has passed, or the first read has not been answered in time.
  virtual void time_out() {
    if (is_stored_) {
      end(Error{Errc::timed_out, "timed out: " + unfinished_ + "; the request remains in effect"});
    } else if (may_be_stored_ || is_sending()) {
      end(Error{Errc::unknown_outcome, "no answer from the cluster; the request may have arrived"});
    } else {
      fail(Errc::unavailable, why_unanswered());
    }
  }
  void fail(Errc code, const std::string& why) {
    end(Error{code, may_be_stored_ ? why : why + "; nothing was done"});
  }

  // Sends `txn`, to be applied only if the stored terms and pause state are still as in `snapshot`.
  void send(Instant now, const Snapshot& snapshot, Txn txn) {
    txn.compares.push_back(modified_at(keys_.history, snapshot.history_revision));
    open_revision_ = snapshot.history_revision;
    send(machine::SendTxn{0, std::move(txn), now + machine::kRequestTimeout});
  }
  void send(Action request) {
    CONCLAVE_CHECK(!is_sending_, "a command sends one request at a time");
    is_sending_ = true;
    actions_.push_back(std::move(request));
  }
  // A write without a response, from this command or an earlier one, can still be applied while the
  // history key keeps its revision. So call this before telling the operator that the election is
  // already in the requested state. Returns true if no delayed write can be applied any more.
  // Otherwise changes the revision and returns false, and step() is called again.
  bool bar_delayed_writes(Instant now, const Snapshot& snapshot) {
    const bool is_open =
        snapshot.history_revision != 0 && snapshot.history_revision == open_revision_;
    return !is_open || !touch_memory(now, snapshot);
  }
  // Rewrites the history key with the same content, or creates it empty. The key's new revision
  // makes every delayed write fail. Returns false if the store has refused an earlier rewrite, for
  // example because the user may only read.
  bool touch_memory(Instant now, const Snapshot& snapshot) {
    if (is_touch_refused_ || !may_send()) return !is_touch_refused_;
    const bool exists = snapshot.history_revision != 0;
    Txn txn;
    txn.success.emplace_back(
        Put{.key = keys_.history, .ignore_value = exists, .ignore_lease = exists});
    is_touching_ = true;
    send(now, snapshot, std::move(txn));
    return true;
  }
  bool is_sending() const { return is_sending_ && !is_touching_; }
  // False for a short delay after a write has failed.
  bool may_send() const { return send_at_ == Instant::max(); }
  std::string why_unanswered() const {
    return outage_.empty() ? "no answer from the cluster" : outage_;
  }
  // Whether the command has run for `length`. If not, this sets the timer for that time.
  bool has_run_for(Instant now, Duration length) {
    if (now < started_at_ + length) wake_at_ = started_at_ + length;
    return now >= started_at_ + length;
  }
  void end(Result<Value> result) {
    if (!std::exchange(has_ended_, true)) actions_.emplace_back(Ended{std::move(result)});
  }

  const Keys keys_;
  std::vector<Action> actions_;
  bool may_be_stored_ = false;  // a write has been applied, or may still be applied
  bool is_stored_ = false;      // a write has been applied

 private:
  static constexpr Duration kFirstResponseTimeout = std::chrono::seconds(5);
  static constexpr Duration kPauseBeforeAskingAgain = std::chrono::milliseconds(200);

  void end_with_refusal(const Error& refusal) {
    end(may_be_stored_ ? machine::refused_after_write(refusal) : refusal);
  }

  void on_touched(Clocks clocks, const Result<TxnResult>& response) {
    if (!response && machine::is_transient(response.error().code)) {
      send_at_ = clocks.now + kPauseBeforeAskingAgain;
    } else if (!response) {
      if (may_be_stored_) return end_with_refusal(response.error());
      is_touch_refused_ = true;
    }
    reader_.refresh(clocks.now);
    advance(clocks);
  }

  void advance(Clocks clocks) {
    if (has_ended_) return;
    wake_at_ = Instant::max();
    if (clocks.now >= send_at_) send_at_ = Instant::max();
    if (const Snapshot* snapshot = reader_.snapshot(); snapshot != nullptr && !is_sending_) {
      answer_by_ = Instant::max();
      if (!open_revision_) open_revision_ = snapshot->history_revision;
      step(clocks, *snapshot);
    }
    if (clocks.now >= std::min(answer_by_, deadline_)) time_out();
    if (!has_ended_) reader_.move_actions(actions_);
  }

  std::string unfinished_;
  bool has_name_;
  Instant deadline_;
  SnapshotReader reader_;
  Instant started_at_{};
  Instant answer_by_ = Instant::max();  // the deadline of the first read
  Instant send_at_ = Instant::max();
  Instant wake_at_ = Instant::max();
  std::string outage_;  // why the last read has not reached the cluster
  // A write that was delayed in the network can still be applied while the history key has this
  // revision; see bar_delayed_writes().
  std::optional<std::int64_t> open_revision_;
  bool is_sending_ = false;
  bool is_touching_ = false;  // the request in flight comes from touch_memory()
  bool is_touch_refused_ = false;
  bool has_ended_ = false;
};

}  // namespace conclave::election
