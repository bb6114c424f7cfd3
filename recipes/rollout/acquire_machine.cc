#include "conclave/rollout/acquire_machine.h"

#include <algorithm>

#include "conclave/base/bytes.h"
#include "conclave/rollout/change.h"
#include "conclave/rollout/obstacles.h"
#include "conclave/rollout/planted_bugs.h"
#include "conclave/semaphore/entries.h"
#include "conclave/semaphore/permit_keeper.h"

namespace conclave::rollout {
namespace {

// A store that was wiped or restored need not end a watch, so every host reads now and then.
constexpr Duration kHeadPollInterval = std::chrono::seconds(10);
constexpr std::uint64_t kQueuePollIntervalSeconds = 600;
// The wall clock may be set while the host waits for a time.
constexpr std::int64_t kClockCheckEveryMs = 5000;
constexpr Duration kRevokeTimeout = std::chrono::seconds(1);

// Older tickets sort later, so the key ahead is the next one.
Get place_request(const std::string& queue, const std::string& key) {
  return {.key = key.empty() ? queue : key,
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
      zone_queue_(request_.zone.empty() ? "" : Keys::of(keys_.zones, request_.zone) + "/") {}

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
  if (!zone_queue_.empty()) txn.success.emplace_back(place_request(zone_queue_, zone_key_));
  txn.success.emplace_back(place_request(keys_.gate, gate_key_));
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
  Result<Snapshot> snapshot = Snapshot::read(keys_, request_.id, answer);
  if (!snapshot) return end(clocks, snapshot.error());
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
  decide(clocks, reading);
}

void AcquireMachine::decide(machine::Clocks clocks, Reading& reading) {
  const Snapshot& snapshot = reading.snapshot;
  if (auto refusal = final_refusal(keys_, snapshot, request_)) {
    return end(clocks, RolloutAdmission{.refusal = *std::move(refusal)});
  }
  const StoredPlan& plan = snapshot.plan.value();
  if (const Holder* own = snapshot.own()) {
    return end(clocks, RolloutAdmission{SavedPermit{*own, plan}.permit(own->token != token_)});
  }
  Change change(keys_, snapshot, clocks.wall_ms);
  in_doubt_ = in_doubt_ && snapshot.tally_revision == admission_tally_revision_;
  if (in_doubt_) {
    change.fence();
    return send(clocks, Request::update, change.txn());
  }
  if (give_up_at_ != Instant::max() || (!waits_ && outage_ && machine::is_store_full(*outage_))) {
    return end(clocks, answer_without_permit());
  }
  const Holder* overdue = unsettled_holder(snapshot, clocks.wall_ms);
  if (overdue != nullptr && reading.gate.ahead.empty()) {
    change.settle_overdue(*overdue);
    return send(clocks, Request::update, change.txn());
  }
  const Result<Windows> windows = Windows::parse(plan.terms.windows, plan.terms.blackouts);
  if (!windows) return end(clocks, Error{Errc::refused, windows.error().message});
  reading.obstacles = obstacles(snapshot, *windows, request_.zone, clocks.wall_ms);
  const bool alone = reading.gate.ahead.empty() && reading.zone.ahead.empty();
  if (lease_ == 0 && alone && reading.obstacles.empty() && !(raced_ && waits_) &&
      clocks.now >= grace_until_) {
    return admit(clocks, snapshot);
  }
  if (!waits_) {
    report_waiting(clocks, reading);
    return end(clocks, RolloutAdmission{.refusal = refusal_.value()});
  }
  wake_ms_ = windows->at(clocks.wall_ms).until_ms;
  if (reading.find(RolloutReason::window_closed) != nullptr ||
      (snapshot.hold && !CONCLAVE_PLANTED(held_host_blocks))) {
    return stay_outside(clocks, reading);
  }
  queue_up(clocks, reading);
}

void AcquireMachine::stay_outside(machine::Clocks clocks, const Reading& reading) {
  drop_lease(clocks);
  const RolloutRefusal* closed = reading.find(RolloutReason::window_closed);
  if (closed != nullptr && closed->until_ms != reading.snapshot.noted_until_ms &&
      !std::exchange(noted_, true)) {
    Change change(keys_, reading.snapshot, clocks.wall_ms);
    change.put(Keys::of(keys_.notes, request_.id),
               Waiter{request_.id, request_.zone, since_ms_, closed->until_ms}.encode());
    return send(clocks, Request::note, change.txn());
  }
  noted_ = false;
  wait(clocks, reading, "", false);
}

// Canaries and hosts that try again go first, since those behind them may be waiting for them.
void AcquireMachine::queue_up(machine::Clocks clocks, const Reading& reading) {
  const Snapshot& snapshot = reading.snapshot;
  const bool canary = std::ranges::count(canaries_due(snapshot), request_.id) > 0;
  const char rank = canary ? '2' : (snapshot.record.begun ? '1' : '0');
  if (std::exchange(rank_, rank) != rank) drop_lease(clocks);
  if (lease_ == 0) {
    if (!refusal_ && !reading.obstacles.empty()) report_waiting(clocks, reading);
    pending_ = Request::lease;
    actions_.emplace_back(machine::SendGrant{static_cast<LeaseId>(random_.next() >> 1) | 1,
                                             request_.ttl, clocks.now + machine::kRequestTimeout});
    return;
  }
  if (!zone_queue_.empty() && !reading.zone.taken) {
    return enter(clocks, snapshot, zone_queue_, zone_key_);
  }
  const bool zone_full = reading.find(RolloutReason::zone_full) != nullptr;
  if (!reading.gate.taken) {
    if (!reading.zone.ahead.empty()) return wait(clocks, reading, reading.zone.ahead, false);
    if (zone_full) return wait(clocks, reading, keys_.holders, true);
    return enter(clocks, snapshot, keys_.gate, gate_key_);
  }
  if (zone_full) {
    Txn txn;
    txn.success.emplace_back(Delete{.key = gate_key_});
    return send(clocks, Request::update, std::move(txn));
  }
  if (!reading.gate.ahead.empty()) return wait(clocks, reading, reading.gate.ahead, false);
  if (!reading.obstacles.empty() || clocks.now < grace_until_) {
    return wait(clocks, reading, keys_.shared, true);
  }
  admit(clocks, snapshot);
}

void AcquireMachine::enter(machine::Clocks clocks, const Snapshot& snapshot,
                           const std::string& queue, std::string& key) {
  if (key.empty()) key = queue + rank_ + semaphore::ticket(snapshot.revision, random_.next());
  Txn txn;
  txn.success.emplace_back(Put{.key = key,
                               .value = Waiter{request_.id, request_.zone, since_ms_}.encode(),
                               .lease = lease_});
  send(clocks, Request::update, std::move(txn));
}

void AcquireMachine::admit(machine::Clocks clocks, const Snapshot& snapshot) {
  Change change(keys_, snapshot, clocks.wall_ms);
  // An earlier admission may have taken effect unheard, and been taken away since.
  token_ = session::hex16(random_.next());
  admitted_ = {change.admit(request_, token_), snapshot.plan.value()};
  admission_tally_revision_ = snapshot.tally_revision;
  for (const std::string& key : {gate_key_, zone_key_}) {
    if (!key.empty()) change.erase(key);
  }
  send(clocks, Request::admission, change.txn());
}

void AcquireMachine::report_waiting(machine::Clocks clocks, const Reading& reading) {
  RolloutRefusal refusal{RolloutReason::queued, "other hosts come first"};
  if (clocks.now < grace_until_) {
    refusal.text = "after an outage, hosts at work have " +
                   std::to_string(semaphore::kReinstatementGrace.count()) +
                   " s to put their permits back";
  }
  if (!reading.obstacles.empty()) refusal = reading.obstacles.front();
  if (refusal_ == refusal) return;
  refusal_ = refusal;
  actions_.emplace_back(Fact(Waiting{std::move(refusal)}));
}

// `is_first`: nobody is ahead, so this host has to notice the ends of soaks and deadlines.
void AcquireMachine::wait(machine::Clocks clocks, const Reading& reading,
                          const std::string& watched, bool is_first) {
  end_outage();
  report_waiting(clocks, reading);
  watch(0, keys_.plan, reading.snapshot.revision);
  watch(1, watched, reading.snapshot.revision);
  if (stale_) return read(clocks);
  const auto wake_by = [this, clocks](std::int64_t time_ms) {
    if (time_ms > clocks.wall_ms && (wake_ms_ == 0 || time_ms < wake_ms_)) wake_ms_ = time_ms;
  };
  zone_permits_.clear();
  if (is_first) {
    for (const RolloutRefusal& obstacle : reading.obstacles) wake_by(obstacle.until_ms);
    for (const Holder& holder : reading.snapshot.holders) {
      wake_by(holder.deadline_ms);
      if (holder.zone == request_.zone) zone_permits_.push_back(Keys::of(keys_.holders, holder.id));
    }
  }
  const std::chrono::seconds interval(kQueuePollIntervalSeconds / 2 +
                                      random_.below(kQueuePollIntervalSeconds));
  read_at_ = clocks.now + (is_first ? kHeadPollInterval : Duration(interval));
  if (clocks.now < grace_until_) read_at_ = std::min(read_at_, grace_until_);
  clock_check_at_ = wake_ms_ == 0 ? Instant::max() : clocks.now;
}

// A key that ends with a slash is a prefix.
void AcquireMachine::watch(std::size_t slot, const std::string& key, std::int64_t revision) {
  if (std::exchange(watched_.at(slot), key) == key) return;
  const auto id = static_cast<machine::WatchId>(slot);
  if (key.empty()) {
    actions_.emplace_back(machine::StopWatch{id});
    return;
  }
  actions_.emplace_back(machine::StartWatch{id,
                                            {.key = key,
                                             .range_end = key.ends_with('/') ? prefix_end(key) : "",
                                             .start_revision = revision + 1,
                                             .no_put = key != keys_.plan && key != keys_.shared,
                                             .seen_revision = revision}});
}

void AcquireMachine::on_watch(machine::Clocks clocks, machine::WatchId id,
                              const WatchNotice& notice) {
  using Kind = WatchNotice::Kind;
  if (ended_ || notice.kind == Kind::created || notice.kind == Kind::progress) return;
  std::string& watched = watched_.at(static_cast<std::size_t>(id));
  if (notice.kind != Kind::events) {
    watched.clear();
    if (pending_ == Request::none) read_at_ = clocks.now + std::chrono::seconds(1);
    return;
  }
  if (pending_ != Request::none) {
    stale_ = true;
    return;
  }
  const auto frees_zone = [this](const Event& event) {
    return std::ranges::count(zone_permits_, event.kv.key) > 0;
  };
  if (watched != keys_.holders || std::ranges::any_of(notice.events, frees_zone)) read(clocks);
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
    due = due || left_ms <= 0;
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
  if (refusal_) return RolloutAdmission{.refusal = *refusal_};
  if (raced_) return RolloutAdmission{.refusal = {RolloutReason::queued, "others were faster"}};
  return Error{Errc::unavailable, "no answer from the store in time"};
}

// A host without a permit waits for the end of its lease, so that it leaves no key in a queue.
void AcquireMachine::end(machine::Clocks clocks, Result<RolloutAdmission> answer) {
  ended_ = true;
  const bool has_left = answer && answer->permit && !answer->permit->resumed;
  drop_lease(clocks);
  if (revoking_ > 0 && !has_left) {
    deferred_end_ = machine::Ended<Value>{std::move(answer)};
  } else {
    actions_.emplace_back(Fact(machine::Ended<Value>{std::move(answer)}));
  }
}

}  // namespace conclave::rollout
