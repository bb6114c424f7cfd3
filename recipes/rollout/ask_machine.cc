#include "conclave/rollout/ask_machine.h"

#include <algorithm>

#include "conclave/base/bytes.h"
#include "conclave/rollout/change.h"
#include "conclave/rollout/obstacles.h"
#include "conclave/rollout/planted_bugs.h"
#include "conclave/semaphore/entries.h"
#include "conclave/semaphore/hold_back.h"

namespace conclave::rollout {
namespace {

// A store that was wiped or restored need not end a watch, so every host reads now and then.
constexpr Duration kLeaderLooksEvery = std::chrono::seconds(10);
constexpr std::uint64_t kOthersLookEverySeconds = 600;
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

const RolloutRefusal* AskMachine::Sight::find(RolloutReason reason) const {
  const auto found = std::ranges::find(obstacles, reason, &RolloutRefusal::reason);
  return found == obstacles.end() ? nullptr : &*found;
}

AskMachine::AskMachine(const std::string& rollout, RolloutRequest request, bool waits,
                       std::uint64_t seed)
    : keys_(rollout),
      request_(std::move(request)),
      waits_(waits),
      random_(seed),
      token_(session::hex16(random_.next())),
      zone_queue_(request_.zone.empty() ? "" : Keys::of(keys_.zones, request_.zone) + "/") {}

void AskMachine::start(Present present) {
  since_ms_ = present.wall_ms;
  look(present);
}

void AskMachine::send(Present present, Asked asked, Txn txn) {
  asked_ = asked;
  look_at_ = clock_check_at_ = Instant::max();
  actions_.emplace_back(
      machine::SendTxn{++request_id_, std::move(txn), present.now + machine::kRequestTimeout});
}

void AskMachine::look(Present present) {
  stale_ = false;
  Txn txn = View::request(keys_, request_.id);
  if (!zone_queue_.empty()) txn.success.emplace_back(place_request(zone_queue_, zone_key_));
  txn.success.emplace_back(place_request(keys_.gate, gate_key_));
  send(present, Asked::look, std::move(txn));
}

void AskMachine::on_txn(Present present, std::uint64_t request, const Result<TxnResult>& answer) {
  if (ended_ || request != request_id_) return;
  const Asked asked = std::exchange(asked_, Asked::nothing);
  if (asked == Asked::note) return look(present);
  if (!answer) {
    const Errc code = answer.error().code;
    if (asked == Asked::admission && code != Errc::unavailable && machine::is_transient(code)) {
      in_doubt_ = true;
    }
    if (code != Errc::not_found || lease_ == 0) return trouble(present, answer.error());
    out_of_touch_ = true;
    drop_lease(present);
    return look(present);
  }
  if (asked == Asked::look) return take_look(present, *answer);
  untroubled();
  if (asked == Asked::admission) {
    if (answer->succeeded) return end(present, RolloutAdmission{admitted_.permit(false)});
    raced_ = true;
  }
  look(present);
}

void AskMachine::take_look(Present present, const TxnResult& answer) {
  Result<View> view = View::read(keys_, request_.id, answer);
  if (!view) return end(present, view.error());
  if (std::exchange(out_of_touch_, false) && waits_ && !request_.machine.empty() &&
      !CONCLAVE_PLANTED(waiter_goes_first)) {
    holders_first_until_ = present.now + semaphore::kHoldersFirst;
  }
  const auto place = [&answer](std::size_t from_end, const std::string& key) {
    Place found;
    const OpResult& read = answer.results.at(answer.results.size() - from_end);
    for (const KeyValue& kv : std::get<GetResult>(read).kvs) {
      found.taken = found.taken || kv.key == key;
      if (kv.key != key && found.ahead.empty()) found.ahead = kv.key;
    }
    return found;
  };
  Sight sight{*std::move(view), place(1, gate_key_),
              zone_queue_.empty() ? Place{} : place(2, zone_key_)};
  decide(present, sight);
}

void AskMachine::decide(Present present, Sight& sight) {
  const View& view = sight.view;
  if (auto refusal = final_refusal(keys_, view, request_)) {
    return end(present, RolloutAdmission{.refusal = *std::move(refusal)});
  }
  const StoredPlan& plan = view.plan.value();
  if (const Holder* own = view.own()) {
    return end(present, RolloutAdmission{Pin{*own, plan}.permit(own->token != token_)});
  }
  Change change(keys_, view, present.wall_ms);
  in_doubt_ = in_doubt_ && view.tally_revision == admission_tally_revision_;
  if (in_doubt_) {
    change.fence();
    return send(present, Asked::step, change.txn());
  }
  if (give_up_at_ != Instant::max() || (!waits_ && trouble_ && machine::is_store_full(*trouble_))) {
    return end(present, answer_without_permit());
  }
  const Holder* overdue = unsettled_holder(view, present.wall_ms);
  if (overdue != nullptr && sight.gate.ahead.empty()) {
    change.settle_overdue(*overdue);
    return send(present, Asked::step, change.txn());
  }
  const Result<Windows> windows = Windows::parse(plan.terms.windows, plan.terms.blackouts);
  if (!windows) return end(present, Error{Errc::refused, windows.error().message});
  sight.obstacles = obstacles(view, *windows, request_.zone, present.wall_ms);
  const bool alone = sight.gate.ahead.empty() && sight.zone.ahead.empty();
  if (lease_ == 0 && alone && sight.obstacles.empty() && !(raced_ && waits_) &&
      present.now >= holders_first_until_) {
    return admit(present, view);
  }
  if (!waits_) {
    tell_waiting(present, sight);
    return end(present, RolloutAdmission{.refusal = refusal_.value()});
  }
  wake_ms_ = windows->at(present.wall_ms).until_ms;
  if (sight.find(RolloutReason::window_closed) != nullptr ||
      (view.hold && !CONCLAVE_PLANTED(held_host_blocks))) {
    return stay_outside(present, sight);
  }
  queue_up(present, sight);
}

void AskMachine::stay_outside(Present present, const Sight& sight) {
  drop_lease(present);
  const RolloutRefusal* closed = sight.find(RolloutReason::window_closed);
  if (closed != nullptr && closed->until_ms != sight.view.noted_until_ms &&
      !std::exchange(noted_, true)) {
    Change change(keys_, sight.view, present.wall_ms);
    change.put(Keys::of(keys_.notes, request_.id),
               Waiter{request_.id, request_.zone, since_ms_, closed->until_ms}.encode());
    return send(present, Asked::note, change.txn());
  }
  noted_ = false;
  rest(present, sight, "", false);
}

// Canaries and hosts that try again go first, since those behind them may be waiting for them.
void AskMachine::queue_up(Present present, const Sight& sight) {
  const View& view = sight.view;
  const bool canary = std::ranges::count(canaries_due(view), request_.id) > 0;
  const char rank = canary ? '2' : (view.record.begun ? '1' : '0');
  if (std::exchange(rank_, rank) != rank) drop_lease(present);
  if (lease_ == 0) {
    if (!refusal_ && !sight.obstacles.empty()) tell_waiting(present, sight);
    asked_ = Asked::lease;
    actions_.emplace_back(machine::SendGrant{static_cast<LeaseId>(random_.next() >> 1) | 1,
                                             request_.ttl, present.now + machine::kRequestTimeout});
    return;
  }
  if (!zone_queue_.empty() && !sight.zone.taken) {
    return enter(present, view, zone_queue_, zone_key_);
  }
  const bool zone_full = sight.find(RolloutReason::zone_full) != nullptr;
  if (!sight.gate.taken) {
    if (!sight.zone.ahead.empty()) return rest(present, sight, sight.zone.ahead, false);
    if (zone_full) return rest(present, sight, keys_.holders, true);
    return enter(present, view, keys_.gate, gate_key_);
  }
  if (zone_full) {
    Txn txn;
    txn.success.emplace_back(Delete{.key = gate_key_});
    return send(present, Asked::step, std::move(txn));
  }
  if (!sight.gate.ahead.empty()) return rest(present, sight, sight.gate.ahead, false);
  if (!sight.obstacles.empty() || present.now < holders_first_until_) {
    return rest(present, sight, keys_.shared, true);
  }
  admit(present, view);
}

void AskMachine::enter(Present present, const View& view, const std::string& queue,
                       std::string& key) {
  if (key.empty()) key = queue + rank_ + semaphore::ticket(view.revision, random_.next());
  Txn txn;
  txn.success.emplace_back(Put{.key = key,
                               .value = Waiter{request_.id, request_.zone, since_ms_}.encode(),
                               .lease = lease_});
  send(present, Asked::step, std::move(txn));
}

void AskMachine::admit(Present present, const View& view) {
  Change change(keys_, view, present.wall_ms);
  // An earlier admission may have taken effect unheard, and been taken away since.
  token_ = session::hex16(random_.next());
  admitted_ = {change.admit(request_, token_), view.plan.value()};
  admission_tally_revision_ = view.tally_revision;
  for (const std::string& key : {gate_key_, zone_key_}) {
    if (!key.empty()) change.erase(key);
  }
  send(present, Asked::admission, change.txn());
}

void AskMachine::tell_waiting(Present present, const Sight& sight) {
  RolloutRefusal refusal{RolloutReason::queued, "other hosts come first"};
  if (present.now < holders_first_until_) {
    refusal.text = "after an outage, hosts at work have " +
                   std::to_string(semaphore::kHoldersFirst.count()) +
                   " s to put their permits back";
  }
  if (!sight.obstacles.empty()) refusal = sight.obstacles.front();
  if (refusal_ == refusal) return;
  refusal_ = refusal;
  actions_.emplace_back(Fact(Waiting{std::move(refusal)}));
}

// `leads`: nobody is ahead, so this host has to notice the ends of soaks and deadlines.
void AskMachine::rest(Present present, const Sight& sight, const std::string& watched, bool leads) {
  untroubled();
  tell_waiting(present, sight);
  watch(0, keys_.plan, sight.view.revision);
  watch(1, watched, sight.view.revision);
  if (stale_) return look(present);
  const auto wake_by = [this, present](std::int64_t time_ms) {
    if (time_ms > present.wall_ms && (wake_ms_ == 0 || time_ms < wake_ms_)) wake_ms_ = time_ms;
  };
  zone_permits_.clear();
  if (leads) {
    for (const RolloutRefusal& obstacle : sight.obstacles) wake_by(obstacle.until_ms);
    for (const Holder& holder : sight.view.holders) {
      wake_by(holder.deadline_ms);
      if (holder.zone == request_.zone) zone_permits_.push_back(Keys::of(keys_.holders, holder.id));
    }
  }
  const std::chrono::seconds seldom(kOthersLookEverySeconds / 2 +
                                    random_.below(kOthersLookEverySeconds));
  look_at_ = present.now + (leads ? kLeaderLooksEvery : Duration(seldom));
  if (present.now < holders_first_until_) look_at_ = std::min(look_at_, holders_first_until_);
  clock_check_at_ = wake_ms_ == 0 ? Instant::max() : present.now;
}

// A key that ends with a slash is a prefix.
void AskMachine::watch(std::size_t slot, const std::string& key, std::int64_t revision) {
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

void AskMachine::on_watch(Present present, machine::WatchId id, const WatchNotice& notice) {
  using Kind = WatchNotice::Kind;
  if (ended_ || notice.kind == Kind::created || notice.kind == Kind::progress) return;
  std::string& watched = watched_.at(static_cast<std::size_t>(id));
  if (notice.kind != Kind::events) {
    watched.clear();
    if (asked_ == Asked::nothing) look_at_ = present.now + std::chrono::seconds(1);
    return;
  }
  if (asked_ != Asked::nothing) {
    stale_ = true;
    return;
  }
  const auto frees_zone = [this](const Event& event) {
    return std::ranges::count(zone_permits_, event.kv.key) > 0;
  };
  if (watched != keys_.holders || std::ranges::any_of(notice.events, frees_zone)) look(present);
}

void AskMachine::on_grant(Present present, const Result<Grant>& answer) {
  if (ended_) return;
  asked_ = Asked::nothing;
  if (!answer) return trouble(present, answer.error());
  lease_ = answer->id;
  renew_at_ = present.now + Duration(request_.ttl) / 3;
  look(present);
}

void AskMachine::on_renew(Present present, const Result<Renewal>& answer) {
  const bool current = std::exchange(renewing_, 0) == lease_;
  if (ended_ || lease_ == 0) return;
  renew_at_ = present.now + Duration(request_.ttl) / (answer && current ? 3 : 10);
  if (answer || !current) return;
  out_of_touch_ = true;
  if (answer.error().code == Errc::not_found) drop_lease(present);
  // The read tells the user if the store is away.
  stale_ = true;
  if (asked_ == Asked::nothing) look(present);
}

void AskMachine::drop_lease(Present present) {
  gate_key_.clear();
  zone_key_.clear();
  renew_at_ = Instant::max();
  if (lease_ == 0) return;
  ++revoking_;
  actions_.emplace_back(
      machine::SendRevoke{std::exchange(lease_, 0), present.now + kRevokeTimeout});
}

void AskMachine::on_revoke(Present /*present*/, const Result<void>& /*answer*/) {
  if (--revoking_ == 0 && last_word_) actions_.emplace_back(Fact(*last_word_));
}

void AskMachine::trouble(Present present, const Error& error) {
  if (!machine::is_transient(error.code) && !machine::is_store_full(error) &&
      error.code != Errc::not_found) {
    return end(present, error);
  }
  if (!trouble_) actions_.emplace_back(Fact(Note{"waiting for the store: " + error.message}));
  trouble_ = error;
  out_of_touch_ = out_of_touch_ || machine::is_transient(error.code);
  look_at_ = present.now + backoff_.next(random_);
}

void AskMachine::untroubled() {
  backoff_.reset();
  if (std::exchange(trouble_, std::nullopt)) actions_.emplace_back(Fact(Note{"the store is back"}));
}

Instant AskMachine::timer() const {
  return ended_ ? Instant::max() : std::min({look_at_, renew_at_, clock_check_at_, give_up_at_});
}

void AskMachine::on_timer(Present present) {
  if (ended_) return;
  if (present.now >= give_up_at_) return end(present, answer_without_permit());
  if (present.now >= renew_at_) {
    renew_at_ = Instant::max();
    if (renewing_ == 0) {
      renewing_ = lease_;
      actions_.emplace_back(machine::SendRenew{lease_, present.now + machine::kRequestTimeout});
    }
  }
  bool due = present.now >= look_at_;
  if (present.now >= clock_check_at_) {
    const std::int64_t left_ms = std::min(wake_ms_ - present.wall_ms, kClockCheckEveryMs);
    due = due || left_ms <= 0;
    clock_check_at_ = due ? Instant::max() : present.now + std::chrono::milliseconds(left_ms);
  }
  if (!due) return;
  look_at_ = Instant::max();
  if (asked_ == Asked::nothing) look(present);
}

void AskMachine::give_up(Present present, bool cancelled) {
  if (ended_ || give_up_at_ != Instant::max()) return;
  cancelled_ = cancelled;
  if (asked_ != Asked::admission && !in_doubt_) return end(present, answer_without_permit());
  give_up_at_ = present.now + machine::kRequestTimeout;
}

Result<RolloutAdmission> AskMachine::answer_without_permit() const {
  if (asked_ == Asked::admission || in_doubt_) {
    return Error{Errc::unknown_outcome, "the store has not answered, so " + request_.id +
                                            " may hold a permit of " + keys_.name + ": ask again"};
  }
  if (cancelled_) return Error{Errc::cancelled, "the wait was interrupted"};
  if (trouble_ && machine::is_store_full(*trouble_)) return *trouble_;
  if (trouble_) return Error{Errc::unavailable, trouble_->message, trouble_->reason};
  if (refusal_) return RolloutAdmission{.refusal = *refusal_};
  if (raced_) return RolloutAdmission{.refusal = {RolloutReason::queued, "others were faster"}};
  return Error{Errc::unavailable, "no answer from the store in time"};
}

// A host without a permit waits for the end of its lease, so that it leaves no key in a queue.
void AskMachine::end(Present present, Result<RolloutAdmission> answer) {
  ended_ = true;
  const bool has_left = answer && answer->permit && !answer->permit->resumed;
  drop_lease(present);
  if (revoking_ > 0 && !has_left) {
    last_word_ = Ended{std::move(answer)};
  } else {
    actions_.emplace_back(Fact(Ended{std::move(answer)}));
  }
}

}  // namespace conclave::rollout
