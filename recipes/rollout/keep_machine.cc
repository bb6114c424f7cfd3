#include "conclave/rollout/keep_machine.h"

#include "conclave/rollout/change.h"
#include "conclave/rollout/planted_bugs.h"

namespace conclave::rollout {
namespace {

constexpr Duration kKeeperLooksEvery = std::chrono::seconds(2);

}  // namespace

void KeepMachine::send(Present present, Asked asked, Txn txn) {
  asked_ = asked;
  look_at_ = Instant::max();
  actions_.emplace_back(
      machine::SendTxn{0, std::move(txn), present.now + machine::kRequestTimeout});
}

void KeepMachine::look(Present present) {
  send(present, Asked::look, View::request(keys_, pin_.holder.id, pin_.holder.token));
}

void KeepMachine::on_txn(Present present, std::uint64_t /*request*/,
                         const Result<TxnResult>& answer) {
  if (ended_) return;
  if (!answer) {
    const Error& error = answer.error();
    if (!machine::is_transient(error.code) && error.code != Errc::resource_exhausted && !lasts_) {
      return end(error);
    }
    return trouble(present, error);
  }
  if (asked_ != Asked::look) {
    untroubled();
    if (answer->succeeded && asked_ == Asked::result) return end(RolloutAdmission{});
    if (answer->succeeded && asked_ == Asked::reinstatement) {
      actions_.emplace_back(Fact(Note{"the store had lost the permit, and has it again"}));
    }
    return look(present);
  }
  const Result<View> view = View::read(keys_, pin_.holder.id, *answer);
  // A plan that cannot be read may be deleted next, and the work must not outlast that.
  if (!view) return lasts_ ? trouble(present, view.error()) : end(view.error());
  const Holder* own = view->own();
  if (own != nullptr && own->token == pin_.holder.token && view->plan) {
    return while_held(present, *view, *own);
  }
  while_gone(present, *view);
}

void KeepMachine::while_held(Present present, const View& view, const Holder& own) {
  pin_.holder = own;
  if (view.round() == own.round) pin_.plan = view.plan.value();
  Change change(keys_, view, present.wall_ms);
  // A status may have shown the stop already, so no result may come before the count.
  if (own.is_late(present.wall_ms) && !own.is_counted()) {
    change.settle_overdue(own);
    return send(present, Asked::step, change.txn());
  }
  if (result_) {
    if (result_->kind == RolloutResult::Kind::broken && !own.failure.empty()) {
      return end(RolloutAdmission{});
    }
    change.finish(own, *result_);
    return send(present, Asked::result, change.txn());
  }
  untroubled();
  if (lasts_) {
    look_at_ = present.now + kKeeperLooksEvery;
  } else if (own.failure.empty()) {
    end(RolloutAdmission{});
  } else {
    end(Error{Errc::refused,
              own.id + " has failed (" + own.failure + "), and waits for an operator's retry"});
  }
}

bool KeepMachine::lacks_result(const View& view) const {
  const Holder& holder = pin_.holder;
  if (!result_ || holder.version.empty() || view.round() != holder.round) return false;
  if (view.record.state == RolloutHost::State::done) return false;
  if (result_->kind == RolloutResult::Kind::success) return !CONCLAVE_PLANTED(forgotten_success);
  return result_->kind == RolloutResult::Kind::failure && view.record.attempts < holder.attempt;
}

void KeepMachine::while_gone(Present present, const View& view) {
  const Holder& holder = pin_.holder;
  const Holder* other = view.own();
  const bool over = result_ && result_->kind != RolloutResult::Kind::broken;
  const bool foreign = other != nullptr && (other->machine != holder.machine || !view.plan);
  const bool lacks = lacks_result(view) && !foreign;
  taken_ = view.receipt;
  if (!over &&
      (view.receipt || foreign || holder.machine.empty() || CONCLAVE_PLANTED(forgotten_permit))) {
    taken_ = true;
    return end(RolloutAdmission{});
  }
  Change change(keys_, view, present.wall_ms);
  if (other != nullptr && (!over || lacks)) {
    // A backup may have an earlier permit of this machine.
    change.finish(*other, {RolloutResult::Kind::postponed, "an earlier permit"});
    return send(present, Asked::step, change.txn());
  }
  if (!over) {
    change.reinstate(pin_);
    return send(present, Asked::reinstatement, change.txn());
  }
  if (lacks || view.receipt) {
    if (lacks) change.record_late(holder, result_.value());
    change.erase(keys_.receipt(holder.id, holder.token));
    return send(present, Asked::result, change.txn());
  }
  if (view.plan && view.round() < holder.round && !holder.version.empty() &&
      view.plan->terms.version != holder.version) {
    return end(Error{Errc::mismatch, "the store has gone back to a plan of " + keys_.name +
                                         " from before " + holder.version + ", for which " +
                                         holder.id +
                                         " was admitted: start the version to go on with"});
  }
  end(RolloutAdmission{});
}

void KeepMachine::trouble(Present present, const Error& error) {
  if (!trouble_) actions_.emplace_back(Fact(Note{"waiting for the store: " + error.message}));
  trouble_ = error;
  look_at_ = present.now + backoff_.next();
}

void KeepMachine::untroubled() {
  backoff_.reset();
  if (std::exchange(trouble_, std::nullopt)) actions_.emplace_back(Fact(Note{"the store is back"}));
}

void KeepMachine::give_up(Present /*present*/, bool cancelled) {
  if (ended_) return;
  if (cancelled) return end(Error{Errc::cancelled, "the wait was interrupted"});
  end(Error{Errc::unavailable, trouble_ ? trouble_->message : "no answer from the store in time"});
}

void KeepMachine::end(Result<RolloutAdmission> answer) {
  if (answer && taken_) {
    answer = Error{Errc::not_held, "the permit of " + pin_.holder.id + " in " + keys_.name +
                                       " was taken away, by an operator or at its deadline"};
  }
  ended_ = true;
  look_at_ = Instant::max();
  actions_.emplace_back(Fact(Ended{std::move(answer)}));
}

}  // namespace conclave::rollout
