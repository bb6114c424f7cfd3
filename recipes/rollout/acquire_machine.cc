#include "conclave/rollout/acquire_machine.h"

#include <algorithm>

#include "conclave/base/bytes.h"
#include "conclave/rollout/change.h"
#include "conclave/rollout/host_list.h"
#include "conclave/rollout/obstacles.h"
#include "conclave/rollout/planted_bugs.h"
#include "conclave/semaphore/permit_keeper.h"
#include "conclave/session/key_part.h"

namespace conclave::rollout {
namespace {

// The wall clock may be set while the host waits for a time.
constexpr std::int64_t kClockCheckEveryMs = 5000;
constexpr Duration kRevokeTimeout = std::chrono::seconds(1);
constexpr std::size_t kLongestRecheckFailure = 1024;

// Older tickets sort later, so the key ahead is the next one. A host that is not in the queue looks
// only at those who would be ahead of it.
Get place_request(const std::string& queue, const std::string& rank, const std::string& key) {
  return {.key = key.empty() ? queue + rank : key,
          .range_end = prefix_end(queue),
          .limit = 2,
          .keys_only = true};
}

}  // namespace

const RolloutRefusal* AcquireMachine::Reading::find(RolloutReason reason) const {
  const auto found = std::ranges::find(obstacles, reason, &RolloutRefusal::reason);
  return found == obstacles.end() ? nullptr : &*found;
}

AcquireMachine::AcquireMachine(const std::string& rollout, RolloutRequest request, bool waits,
                               std::uint64_t seed)
    : keys_(rollout),
      request_(std::move(request)),
      waits_(waits),
      random_(seed),
      token_(session::hex16(random_.next())),
      own_zone_(request_.zone),
      zone_queue_(keys_.zone_queue(own_zone_)) {}

void AcquireMachine::start(machine::Clocks clocks) {
  since_ms_ = clocks.wall_ms;
  read(clocks);
}

void AcquireMachine::send(machine::Clocks clocks, Request sent, Txn txn) {
  pending_ = sent;
  read_at_ = clock_check_at_ = Instant::max();
  actions_.emplace_back(
      machine::SendTxn{++request_id_, std::move(txn), clocks.now + machine::kRequestTimeout});
}

void AcquireMachine::read(machine::Clocks clocks) {
  stale_ = false;
  Txn txn = Snapshot::request(keys_, request_.id);
  Capacity::request(services_read_ = services_to_read_, txn);
  if (!zone_queue_.empty()) txn.success.emplace_back(place_request(zone_queue_, rank_, zone_key_));
  txn.success.emplace_back(place_request(keys_.gate, rank_, gate_key_));
  send(clocks, Request::read, std::move(txn));
}

void AcquireMachine::on_txn(machine::Clocks clocks, std::uint64_t request,
                            const Result<TxnResult>& answer) {
  if (ended_ || request != request_id_) return;
  const Request sent = std::exchange(pending_, Request::none);
  if (sent == Request::note) return read(clocks);
  if (!answer) {
    const Errc code = answer.error().code;
    if (sent == Request::admission && code != Errc::unavailable && machine::is_transient(code)) {
      in_doubt_ = true;
    }
    if (code != Errc::not_found || lease_ == 0) return on_error(clocks, answer.error());
    had_outage_ = true;
    drop_lease(clocks);
    return read(clocks);
  }
  if (sent == Request::read) return on_read(clocks, *answer);
  end_outage();
  if (sent == Request::admission) {
    if (answer->succeeded) return end(clocks, RolloutAdmission{admitted_.permit(false)});
    raced_ = true;
  }
  read(clocks);
}

void AcquireMachine::on_read(machine::Clocks clocks, const TxnResult& answer) {
  Result<Snapshot> snapshot =
      Snapshot::read(keys_, request_.id, answer, timers_, clocks.now, clocks.cluster_id);
  if (!snapshot) return end(clocks, snapshot.error());
  notice_restore(*snapshot);
  if (std::exchange(had_outage_, false) && waits_ && !request_.machine.empty() &&
      !CONCLAVE_PLANTED(waiter_goes_first)) {
    grace_until_ = clocks.now + semaphore::kReinstatementGrace;
  }
  const auto place = [&answer](std::size_t from_end, const std::string& key) {
    Place found;
    const OpResult& result = answer.results.at(answer.results.size() - from_end);
    for (const KeyValue& kv : std::get<GetResult>(result).kvs) {
      found.taken = found.taken || kv.key == key;
      if (kv.key != key && found.ahead.empty()) found.ahead = kv.key;
    }
    return found;
  };
  Reading reading{*std::move(snapshot), place(1, gate_key_),
                  zone_queue_.empty() ? Place{} : place(2, zone_key_)};
  const std::optional<StoredPlan>& plan = reading.snapshot.plan;
  if (plan && !services_read_.empty() && services_read_ == plan->terms.keep_up) {
    reading.capacity.emplace(services_read_, reading.snapshot.holders, answer);
    services_known_ = services_read_;
    own_instance_ = reading.capacity->instance_on(request_.drain_host);
    own_instance_revision_ = answer.revision;
  }
  decide(clocks, reading);
}

// A restore may raise the store's revision, but not the revisions of its keys.
void AcquireMachine::notice_restore(const Snapshot& snapshot) {
  if (!snapshot.plan) return;
  const Seen now{snapshot.revision, std::max(snapshot.order_revision(), snapshot.tally_revision),
                 snapshot.plan->approval()};
  const Seen before = std::exchange(seen_, now);
  if ((now.revision < before.revision || now.latest_change < before.latest_change) &&
      !CONCLAVE_PLANTED(going_back_ignored)) {
    lost_approval_ = std::max(before.approval, lost_approval_.value_or(0));
  }
  if (!snapshot.restored.empty() || now.approval > lost_approval_) lost_approval_.reset();
}

void AcquireMachine::decide(machine::Clocks clocks, Reading& reading) {
  const Snapshot& snapshot = reading.snapshot;
  Change change(keys_, snapshot, clocks.wall_ms);
  if (lost_approval_ && snapshot.plan) {
    change.pause_after_restore(*lost_approval_,
                               "the store has gone back, as " + request_.id +
                                   " has seen, and may have forgotten a stop or a pause");
    return send(clocks, Request::update, change.txn());
  }
  done_.reset();
  if (snapshot.own() == nullptr) {
    const Record& record = snapshot.record;
    done_as_other_machine_ = record.state == RolloutHost::State::done && !record.machine.empty() &&
                             record.machine != request_.machine;
  }
  if (auto refusal = final_refusal(keys_, snapshot, request_)) {
    return refuse(clocks, reading, *std::move(refusal));
  }
  if (request_.rechecks_only) {
    return end(clocks, RolloutAdmission{
                           .refusal = {RolloutReason::done, request_.id + " owes no recheck"}});
  }
  const StoredPlan& plan = snapshot.plan.value();
  if (const Holder* own = snapshot.own()) {
    return end(clocks, RolloutAdmission{SavedPermit{*own, plan}.permit(own->token != token_)});
  }
  in_doubt_ = in_doubt_ && snapshot.tally_revision == admission_tally_revision_;
  if (in_doubt_) {
    change.fence();
    return send(clocks, Request::update, change.txn());
  }
  if (give_up_at_ != Instant::max() || (!waits_ && outage_ && machine::is_store_full(*outage_))) {
    return end(clocks, answer_without_permit());
  }
  if (!learn_place(clocks, reading)) return read(clocks);
  const Holder* overdue = unsettled_holder(snapshot, clocks.wall_ms);
  if (overdue != nullptr && reading.gate.ahead.empty()) {
    change.settle_overdue(*overdue);
    return send(clocks, Request::update, change.txn());
  }
  const Result<Windows> windows = Windows::parse(plan.terms.windows, plan.terms.blackouts,
                                                 request_.use_plan_zone ? plan.local_zone : "");
  if (!windows) return end(clocks, Error{Errc::refused, windows.error().message});
  reading.obstacles = obstacles(snapshot, *windows, request_.zone, clocks.wall_ms);
  if (auto lack =
          reading.capacity ? reading.capacity->obstacle(request_.drain_host) : std::nullopt) {
    reading.obstacles.push_back(*std::move(lack));
  }
  const bool alone = reading.gate.ahead.empty() && reading.zone.ahead.empty();
  if (lease_ == 0 && alone && reading.obstacles.empty() && !(raced_ && waits_) &&
      clocks.now >= grace_until_) {
    return admit(clocks, reading);
  }
  if (leave_note(clocks, reading)) return;
  if (!waits_) {
    report_waiting(clocks, reading);
    return end(clocks, RolloutAdmission{.refusal = refusal_.value()});
  }
  wake_ms_ = windows->at(clocks.wall_ms).until_ms;
  // The queue is left, so that a host with a wrong clock or another time zone holds nobody up.
  if ((reading.find(RolloutReason::window_closed) != nullptr &&
       !CONCLAVE_PLANTED(closed_window_blocks)) ||
      (snapshot.hold && !CONCLAVE_PLANTED(held_host_blocks))) {
    drop_lease(clocks);
    return wait(clocks, reading, "", false);
  }
  queue_up(clocks, reading);
}

// Ends with the refusal, unless the host is done and has a recheck to wait for or to report.
void AcquireMachine::refuse(machine::Clocks clocks, const Reading& reading,
                            RolloutRefusal refusal) {
  const Snapshot& snapshot = reading.snapshot;
  if (refusal.reason != RolloutReason::done || !request_.rechecks || !owes_recheck(snapshot) ||
      !is_same_machine(snapshot.record.machine, request_.machine)) {
    return end(clocks, RolloutAdmission{.refusal = std::move(refusal)});
  }
  const std::optional<RolloutRecheck>& check = request_.rechecked;
  const bool is_due = are_rechecks_due(snapshot, clocks.wall_ms);
  if (check && (!check->failure.empty() || check->ticket == snapshot.ended_revision)) {
    Change change(keys_, snapshot, clocks.wall_ms);
    change.end_recheck(check->failure.substr(0, kLongestRecheckFailure));
    return send(clocks, Request::update, change.txn());
  }
  if (is_due || !waits_) {
    return end(clocks, RolloutAdmission{.refusal = std::move(refusal),
                                        .recheck = is_due ? snapshot.ended_revision : 0});
  }
  done_ = std::move(refusal);
  drop_lease(clocks);
  wake_ms_ = 0;
  wait(clocks, reading, keys_.soak_timer, false);
}

// The plan decides in which zone and at which rank the host queues, and which services it needs.
// Returns false if the latest read was made without that knowledge.
bool AcquireMachine::learn_place(machine::Clocks clocks, const Reading& reading) {
  const Snapshot& snapshot = reading.snapshot;
  const std::vector<RolloutPlan::KeepUp>& services = snapshot.plan.value().terms.keep_up;
  const bool is_next =
      reading.gate.ahead.empty() && (reading.gate.taken || reading.zone.ahead.empty());
  const bool needs_services = is_next || services_known_ != services;
  if (needs_services) services_to_read_ = services;
  if (!needs_services && !stale_) services_to_read_.clear();
  if (needs_services && !services.empty() && !reading.capacity) return false;

  std::string zone = listed_zone(snapshot.list, request_.id).value_or("");
  if (zone.empty()) zone = own_zone_;
  // Canaries and hosts that try again go first, since those behind them may be waiting for them. So
  // does a host that is exempt from keep_up, whose repair may make room for all others. The digits
  // of a ticket sort after "-" and before the letters.
  const bool canary = std::ranges::count(canaries_due(snapshot), request_.id) > 0 &&
                      !CONCLAVE_PLANTED(canary_queues_last);
  std::string rank = canary ? "2" : (snapshot.record.begun ? "1" : "0");
  if (!services.empty() && own_instance_.empty()) {
    rank = canary ? "2x" : (snapshot.record.begun ? "1y" : "1x");
  } else if (!services.empty() && lets_others_pass_) {
    rank = canary ? "2-" : "0-";
  }
  if (zone == request_.zone && rank == rank_) return true;
  drop_lease(clocks);
  zone_queue_ = keys_.zone_queue(zone);
  request_.zone = std::move(zone);
  rank_ = std::move(rank);
  return false;
}

// Lets a status show a host that is in no queue: one that waits for a window, and a listed one that
// has asked. Returns false if there is nothing to write.
bool AcquireMachine::leave_note(machine::Clocks clocks, const Reading& reading) {
  const Snapshot& snapshot = reading.snapshot;
  const RolloutRefusal* closed = waits_ ? reading.find(RolloutReason::window_closed) : nullptr;
  const std::int64_t until_ms = closed == nullptr ? 0 : closed->until_ms;
  const bool is_unknown =
      snapshot.plan.value().has_list && !snapshot.noted && snapshot.record_revision == 0;
  const bool is_news = is_unknown || (closed != nullptr && until_ms != snapshot.noted_until_ms);
  noted_ = is_news && !noted_;
  if (!noted_) return false;
  Change change(keys_, snapshot, clocks.wall_ms);
  change.put(Keys::of(keys_.notes, request_.id),
             Waiter{request_.id, request_.zone, since_ms_, until_ms}.encode());
  send(clocks, Request::note, change.txn());
  return true;
}

void AcquireMachine::admit(machine::Clocks clocks, const Reading& reading) {
  const Snapshot& snapshot = reading.snapshot;
  Change change(keys_, snapshot, clocks.wall_ms);
  // An earlier admission may have taken effect unheard, and been taken away since.
  token_ = session::hex16(random_.next());
  admitted_ = {change.admit(request_, token_), snapshot.plan.value()};
  admission_tally_revision_ = snapshot.tally_revision;
  for (const std::string& key : {gate_key_, zone_key_}) {
    if (!key.empty()) change.erase(key);
  }
  Txn txn = change.txn();
  if (reading.capacity) reading.capacity->guard(request_.drain_host, txn.compares);
  send(clocks, Request::admission, std::move(txn));
}

void AcquireMachine::on_grant(machine::Clocks clocks, const Result<Grant>& answer) {
  if (ended_) return;
  pending_ = Request::none;
  if (!answer) return on_error(clocks, answer.error());
  lease_ = answer->id;
  renew_at_ = clocks.now + Duration(request_.ttl) / 3;
  read(clocks);
}

void AcquireMachine::on_renew(machine::Clocks clocks, const Result<Renewal>& answer) {
  const bool current = std::exchange(renewing_, 0) == lease_;
  if (ended_ || lease_ == 0) return;
  renew_at_ = clocks.now + Duration(request_.ttl) / (answer && current ? 3 : 10);
  if (answer || !current) return;
  had_outage_ = true;
  if (answer.error().code == Errc::not_found) drop_lease(clocks);
  // The read tells the user if the store is away.
  stale_ = true;
  if (pending_ == Request::none) read(clocks);
}

void AcquireMachine::drop_lease(machine::Clocks clocks) {
  gate_key_.clear();
  zone_key_.clear();
  renew_at_ = Instant::max();
  if (lease_ == 0) return;
  ++revoking_;
  actions_.emplace_back(machine::SendRevoke{std::exchange(lease_, 0), clocks.now + kRevokeTimeout});
}

void AcquireMachine::on_revoke(machine::Clocks /*clocks*/, const Result<void>& /*answer*/) {
  if (--revoking_ == 0 && deferred_end_) actions_.emplace_back(Fact(*deferred_end_));
}

void AcquireMachine::on_error(machine::Clocks clocks, const Error& error) {
  if (!machine::is_transient(error.code) && !machine::is_store_full(error) &&
      error.code != Errc::not_found) {
    return end(clocks, error);
  }
  if (!outage_) actions_.emplace_back(Fact(machine::Outage{error}));
  outage_ = error;
  had_outage_ = had_outage_ || machine::is_transient(error.code);
  read_at_ = clocks.now + backoff_.next(random_);
}

void AcquireMachine::end_outage() {
  backoff_.reset();
  if (std::exchange(outage_, std::nullopt)) actions_.emplace_back(Fact(machine::OutageOver{}));
}

Instant AcquireMachine::timer() const {
  return ended_ ? Instant::max() : std::min({read_at_, renew_at_, clock_check_at_, give_up_at_});
}

void AcquireMachine::on_timer(machine::Clocks clocks) {
  if (ended_) return;
  if (clocks.now >= give_up_at_) return end(clocks, answer_without_permit());
  if (clocks.now >= renew_at_) {
    renew_at_ = Instant::max();
    if (renewing_ == 0) {
      renewing_ = lease_;
      actions_.emplace_back(machine::SendRenew{lease_, clocks.now + machine::kRequestTimeout});
    }
  }
  bool due = clocks.now >= read_at_;
  if (clocks.now >= clock_check_at_) {
    const std::int64_t left_ms = std::min(wake_ms_ - clocks.wall_ms, kClockCheckEveryMs);
    // A clock that was set back may now be in an earlier window.
    const std::chrono::milliseconds by_wall(clocks.wall_ms - wait_began_.wall_ms +
                                            kClockCheckEveryMs);
    due = due || left_ms <= 0 || by_wall < clocks.now - wait_began_.now;
    clock_check_at_ = due ? Instant::max() : clocks.now + std::chrono::milliseconds(left_ms);
  }
  if (!due) return;
  read_at_ = Instant::max();
  if (pending_ == Request::none) read(clocks);
}

void AcquireMachine::give_up(machine::Clocks clocks, bool cancelled) {
  if (ended_ || give_up_at_ != Instant::max()) return;
  cancelled_ = cancelled;
  if (pending_ != Request::admission && !in_doubt_) return end(clocks, answer_without_permit());
  give_up_at_ = clocks.now + machine::kRequestTimeout;
}

Result<RolloutAdmission> AcquireMachine::answer_without_permit() const {
  if (pending_ == Request::admission || in_doubt_) {
    return Error{Errc::unknown_outcome, "the store has not answered, so " + request_.id +
                                            " may hold a permit of " + keys_.name + ": ask again"};
  }
  if (cancelled_) return Error{Errc::cancelled, "the wait was interrupted"};
  if (outage_ && machine::is_store_full(*outage_)) return *outage_;
  if (outage_) return Error{Errc::unavailable, outage_->message, outage_->reason};
  if (done_) return RolloutAdmission{.refusal = *done_};
  if (refusal_) return RolloutAdmission{.refusal = *refusal_};
  if (raced_) return RolloutAdmission{.refusal = {RolloutReason::queued, "others were faster"}};
  return Error{Errc::unavailable, "no answer from the store in time"};
}

// A host without a permit waits for the end of its lease, so that it leaves no key in a queue.
void AcquireMachine::end(machine::Clocks clocks, Result<RolloutAdmission> answer) {
  ended_ = true;
  if (answer) answer->done_as_other_machine = done_as_other_machine_;
  const bool has_left = answer && answer->permit && !answer->permit->resumed;
  drop_lease(clocks);
  if (revoking_ > 0 && !has_left) {
    deferred_end_ = machine::Ended<Value>{std::move(answer)};
  } else {
    actions_.emplace_back(Fact(machine::Ended<Value>{std::move(answer)}));
  }
}

}  // namespace conclave::rollout
