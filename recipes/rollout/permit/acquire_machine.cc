#include "conclave/rollout/permit/acquire_machine.h"

#include <algorithm>

#include "conclave/base/bytes.h"
#include "conclave/base/check.h"
#include "conclave/base/os/host_identity.h"
#include "conclave/base/text/format.h"
#include "conclave/registry/entries.h"
#include "conclave/rollout/plan/windows.h"
#include "conclave/rollout/rules/obstacles.h"
#include "conclave/rollout/rules/other_plans.h"
#include "conclave/rollout/stored/change.h"
#include "conclave/semaphore/entries.h"
#include "conclave/semaphore/permit_keeper.h"
#include "conclave/session/key_part.h"
#include "conclave/session/write_order.h"

namespace conclave::rollout {
namespace {

using machine::Clocks;

// A watch may stay silent after the store was wiped or restored, so waiting hosts also poll.
constexpr Duration kHeadPollInterval = std::chrono::seconds(10);
constexpr std::uint64_t kQueuePollIntervalSeconds = 600;
constexpr Duration kRecheckPollInterval = std::chrono::minutes(1);
constexpr Duration kLargeServicePollInterval = std::chrono::minutes(1);
constexpr std::int64_t kLargeServiceInstances = 200;
constexpr Duration kGroupPollInterval = std::chrono::seconds(3);
// A host that an election blocks is in no queue, and polls. Its next poll comes within this time.
constexpr Duration kFollowersHeadStart = kGroupPollInterval + std::chrono::seconds(2);
constexpr Duration kYieldMax = std::chrono::hours(1);  // The queue might never become empty.
constexpr Duration kSurveyPollInterval = std::chrono::milliseconds(10);
constexpr std::size_t kComparesMax = 120;  // etcd takes 128 in a transaction by default.
constexpr std::size_t kRecheckFailureMax = 1024;

}  // namespace

const RolloutRefusal* AcquireMachine::Reading::find(RolloutReason reason) const {
  const auto found = std::ranges::find(obstacles, reason, &RolloutRefusal::reason);
  return found == obstacles.end() ? nullptr : &*found;
}

AcquireMachine::AcquireMachine(const std::string& rollout, RolloutRequest request, bool waits,
                               std::uint64_t seed, Surveys surveys, std::string_view key_namespace)
    : keys_(rollout, key_namespace),
      request_(std::move(request)),
      waits_(waits),
      surveys_(surveys),
      random_(seed),
      token_(session::hex16(random_.next())),
      own_zone_(request_.zone) {}

void AcquireMachine::start(Clocks clocks) {
  since_ms_ = clocks.wall_ms;
  read(clocks);
}

// The driver calls this after each step, so the invariants are checked here.
std::vector<AcquireMachine::Action> AcquireMachine::take_actions() {
  CONCLAVE_CHECK(lease_.id != 0 || (lease_.gate.key.empty() && lease_.zone.key.empty()),
                 "a host is queued without a lease");
  if (phase_ == Phase::ended) {
    CONCLAVE_CHECK(lease_.id == 0, "a request has ended, and keeps its lease");
  } else {
    CONCLAVE_CHECK(pending_ != Request::none || read_at_ != Instant::max(),
                   "a request would wait for ever");
  }
  return std::exchange(actions_, {});
}

void AcquireMachine::send(Clocks clocks, Request sent, Txn txn) {
  pending_ = sent;
  read_at_ = Instant::max();
  alarm_.cancel();
  actions_.emplace_back(
      machine::SendTxn{++request_id_, std::move(txn), clocks.now + machine::kRequestTimeout});
}

void AcquireMachine::read(Clocks clocks, Request request) {
  is_read_stale_ = false;
  Txn txn = Snapshot::request(keys_, request_.id, "", reads_briefly_);
  services_.request(txn);
  Needs::request(keys_, txn);
  if (!lease_.zone.queue.empty()) txn.success.emplace_back(lease_.zone.request(lease_.rank));
  txn.success.emplace_back(lease_.gate.request(lease_.rank));
  send(clocks, request, std::move(txn));
}

void AcquireMachine::on_txn(Clocks clocks, std::uint64_t request, const Result<TxnResult>& answer) {
  if (phase_ == Phase::ended || request != request_id_) return;
  const Request sent = std::exchange(pending_, Request::none);
  if (sent == Request::note) return read(clocks, Request::read_after_note);
  if (!answer) {
    const Errc code = answer.error().code;
    if (sent == Request::admission && machine::is_transient(code) &&
        machine::may_have_been_applied(answer.error())) {
      attempt_.is_in_doubt = true;
    }
    if (code != Errc::not_found || lease_.id == 0) return on_error(clocks, answer.error());
    had_outage_ = true;
    drop_lease(clocks);
    return read(clocks);
  }
  if (sent == Request::read || sent == Request::read_after_note) {
    return on_read(clocks, sent, *answer);
  }
  end_outage();
  if (sent == Request::admission) {
    if (answer->succeeded) return end(clocks, RolloutAdmission{attempt_.permit.permit(false)});
    phase_ = std::max(phase_, Phase::queued);
  }
  read(clocks);
}

void AcquireMachine::on_read(Clocks clocks, Request sent, const TxnResult& answer) {
  Result<Snapshot> snapshot =
      Snapshot::read(keys_, request_.id, answer, timers_, clocks.now, clocks.cluster_id);
  if (!snapshot) return end(clocks, snapshot.error());
  if (needs_all_permits(*snapshot, clocks.wall_ms, waits_)) {
    reads_briefly_ = false;
    return read(clocks, sent);
  }
  // If the store was restored from a backup, give upgrading hosts time to recreate their lost
  // permits, as after an outage. This host may have been idle during the restore and seen no error.
  if (restores_.has_gone_back(*snapshot)) had_outage_ = true;
  if (std::exchange(had_outage_, false) && waits_ && !request_.machine.empty()) {
    grace_until_ = clocks.now + semaphore::kReinstatementGrace;
  }
  const std::size_t last = answer.results.size() - 1;
  Reading reading{*std::move(snapshot), lease_.gate.place_in(answer.results.at(last))};
  if (!lease_.zone.queue.empty()) reading.zone = lease_.zone.place_in(answer.results.at(last - 1));
  reading.capacity = services_.take(reading.snapshot, answer, request_);
  if (reading.capacity) reading.answer = answer;
  reading.needs = Needs::read(keys_, reading.snapshot, answer);
  reading.canaries_due = canaries_due(reading.snapshot);
  reading.follows_note = sent == Request::read_after_note;
  decide(clocks, reading);
}

void AcquireMachine::on_own_permit(Clocks clocks, const Snapshot& snapshot) {
  const Holder& own = *snapshot.own();
  if (!own.is_skipped()) {
    const SavedPermit saved{own, snapshot.plan.value()};
    return end(clocks, RolloutAdmission{saved.permit(own.token != token_)});
  }
  // A host that requests a permit is not running its script, so free its skipped permit now.
  Change change(keys_, snapshot, clocks.wall_ms);
  change.free_skipped_permit(own);
  send(clocks, Request::update, change.txn());
}

void AcquireMachine::decide(Clocks clocks, Reading& reading) {
  const Snapshot& snapshot = reading.snapshot;
  Change change(keys_, snapshot, clocks.wall_ms);
  if (const std::optional<std::int64_t> lost = restores_.lost_approval(snapshot)) {
    change.pause_after_restore(*lost, "the store has gone back, as " + request_.id +
                                          " has seen, and may have forgotten a stop or a pause");
    return send(clocks, Request::update, change.txn());
  }
  done_refusal_.reset();
  if (snapshot.own() == nullptr) {
    const Record& record = snapshot.record;
    done_as_other_host_ = record.state == RolloutHost::State::done && !record.machine.empty() &&
                          record.machine != request_.machine;
  }
  if (auto refusal = final_refusal(keys_, snapshot, request_)) {
    return refuse(clocks, reading, *std::move(refusal));
  }
  // `rollout run` may hold a permit whose grant it never saw. It goes on, to release the permit.
  if (request_.rechecks_only && (snapshot.own() == nullptr || surveys_ != Surveys::always)) {
    return end(clocks,
               RolloutAdmission{.refusal = {RolloutReason::done, request_.id + " owes no recheck"},
                                .is_due = true});
  }
  const StoredPlan& plan = snapshot.plan.value();
  if (snapshot.own() != nullptr) return on_own_permit(clocks, snapshot);
  if (snapshot.tally_revision != attempt_.tally_revision) attempt_ = {};
  if (attempt_.is_in_doubt) {
    change.cancel_admissions();
    return send(clocks, Request::update, change.txn());
  }
  if (giving_up_ || (!waits_ && outage_ && machine::is_store_full(*outage_))) {
    return end(clocks, answer_without_permit());
  }
  const Result<Windows> windows = Windows::parse(plan.terms.windows, plan.terms.blackouts,
                                                 request_.use_plan_zone ? plan.local_zone : "");
  const bool stays_out = snapshot.hold || (windows && !windows->at(clocks.wall_ms).open);
  if (!choose_queue(clocks, reading, stays_out)) return read(clocks);
  const Holder* overdue = unsettled_holder(snapshot, clocks.wall_ms);
  if (overdue != nullptr && reading.gate.ahead.empty()) {
    change.settle_overdue(*overdue);
    return send(clocks, Request::update, change.txn());
  }
  if (!windows) return end(clocks, Error{Errc::refused, windows.error().message});
  reading.window_changes_ms = windows->at(clocks.wall_ms).until_ms;
  reading.obstacles =
      obstacles(snapshot, *windows, request_.zone, clocks.wall_ms, goes_first(reading));
  if (auto lack = reading.capacity
                      ? reading.capacity->obstacle(request_.drain_host, &reading.short_service)
                      : std::nullopt) {
    reading.obstacles.push_back(*std::move(lack));
  }
  if (!reading.obstacles.empty()) {
    // Report the shortage only if it is the sole obstacle, as it may end before the others do.
    reading.short_group = reading.obstacles.size() == 1 ? reading.short_service : "";
    survey_.is_needed_by_group = false;
  }
  take_step(clocks, reading);
}

AcquireMachine::Step AcquireMachine::next_step(Instant now, const Reading& reading) const {
  const Snapshot& snapshot = reading.snapshot;
  if (survey_.is_needed_by_group) return Step::survey;
  const bool alone = reading.gate.ahead.empty() && reading.zone.ahead.empty();
  if (lease_.id == 0 && alone && reading.obstacles.empty() &&
      (phase_ == Phase::direct || !waits_) && now >= grace_until_) {
    return Step::survey;
  }
  // A host that was left drained may skip ahead, so check for a drain before waiting. The survey
  // may also show that instances which keep_up attributes to this host run elsewhere.
  const StoredPlan& plan = snapshot.plan.value();
  if (surveys_ == Surveys::always && !request_.drain_host.empty() &&
      (!plan.terms.is_standing() || !reading.short_service.empty()) &&
      plan.round != survey_.round &&
      (reading.obstacles.empty() || kind_of(reading.obstacles[0].reason) != RefusalKind::halt)) {
    return Step::ask_if_away;
  }
  if (note_to_store(reading) || need_to_store(reading)) return Step::write_note;
  if (!waits_) return Step::refuse;
  // Leave the queue if an operator has put the host on hold or its maintenance window is closed.
  // Otherwise it would block the hosts behind it, whose clocks or time zones may differ.
  if (reading.find(RolloutReason::window_closed) != nullptr || snapshot.hold) return Step::stay_out;
  return next_step_in_queue(now, reading);
}

AcquireMachine::Step AcquireMachine::next_step_in_queue(Instant now, const Reading& reading) const {
  const Snapshot& snapshot = reading.snapshot;
  CONCLAVE_CHECK(!snapshot.hold && reading.find(RolloutReason::window_closed) == nullptr,
                 "a host that may not start is queued");
  if (lease_.id == 0) return Step::get_lease;
  if (!lease_.zone.queue.empty() && !reading.zone.taken) return Step::join;
  const bool zone_full = reading.find(RolloutReason::zone_full) != nullptr;
  if (!reading.gate.taken) {
    if (!reading.zone.ahead.empty()) return Step::wait_behind;
    return zone_full ? Step::wait_as_first : Step::join;
  }
  if (zone_full) return Step::leave_gate;
  if (!reading.gate.ahead.empty()) return Step::wait_behind;
  // Change lanes only for keep_up, because other obstacles also block the hosts behind us.
  if (reading.find(RolloutReason::keep_up) != nullptr && reading.obstacles.size() == 1 &&
      phase_ != Phase::yielding) {
    return Step::yield;
  }
  return reading.obstacles.empty() && now >= grace_until_ ? Step::survey : Step::wait_as_first;
}

void AcquireMachine::take_step(Clocks clocks, Reading& reading) {
  switch (next_step(clocks.now, reading)) {
    case Step::survey:
      return survey_groups(clocks, reading);
    case Step::ask_if_away:
      // The caller's time may run out during the survey.
      if (!refusal_ && !reading.obstacles.empty()) refusal_ = reading.obstacles.front();
      reading.only_asks_if_away = true;
      return survey_groups(clocks, reading);
    case Step::write_note:
      return write_note(clocks, reading);
    case Step::refuse:
      report_waiting(clocks, reading);
      return end(clocks, RolloutAdmission{.refusal = refusal_.value()});
    case Step::stay_out:
      drop_lease(clocks);
      return wait(clocks, reading, "", false);
    case Step::get_lease:
      if (!refusal_ && !reading.obstacles.empty()) report_waiting(clocks, reading);
      pending_ = Request::lease;
      actions_.emplace_back(machine::SendGrant{static_cast<LeaseId>(random_.next() >> 1) | 1,
                                               request_.ttl,
                                               clocks.now + machine::kRequestTimeout});
      return;
    case Step::join:
      return join_queue(clocks, reading);
    case Step::leave_gate:
      return send(clocks, Request::update, {.success = {Delete{lease_.gate.key}}});
    case Step::yield:
      phase_ = Phase::yielding;
      return read(clocks);
    case Step::wait_behind:
      return wait(clocks, reading, (reading.gate.taken ? reading.gate : reading.zone).ahead, false);
    case Step::wait_as_first:
      return wait(clocks, reading, reading.gate.taken ? keys_.shared : keys_.holders, true);
  }
}

// Handles a host that will get no permit. Normally this ends the request with `refusal`. But an
// upgraded host may have to repeat its health check before the next wave. If the request carries
// the check's result, the result is stored. Otherwise the caller is told to run the check once it
// is due. A request that cannot wait until then ends with `refusal`.
void AcquireMachine::refuse(Clocks clocks, const Reading& reading, RolloutRefusal refusal) {
  const Snapshot& snapshot = reading.snapshot;
  if (refusal.reason != RolloutReason::done || !request_.rechecks || !owes_recheck(snapshot) ||
      !is_same_host(snapshot.record.machine, request_.machine)) {
    return end(clocks, RolloutAdmission{.refusal = std::move(refusal)});
  }
  const std::optional<RolloutRecheck>& check = request_.rechecked;
  const bool is_due = are_rechecks_due(snapshot, clocks.wall_ms);
  if (check && (!check->failure.empty() || check->ticket == snapshot.ended_revision)) {
    Change change(keys_, snapshot, clocks.wall_ms);
    change.end_recheck(check->failure.substr(0, kRecheckFailureMax));
    return send(clocks, Request::update, change.txn());
  }
  if (is_due || !waits_) {
    return end(clocks, RolloutAdmission{.refusal = std::move(refusal),
                                        .recheck = is_due ? snapshot.ended_revision : 0});
  }
  done_refusal_ = std::move(refusal);
  drop_lease(clocks);
  wait(clocks, reading, keys_.soak_timer, false);
}

// Whether canaries are pending, and this host is a canary or must be repaired before them.
bool AcquireMachine::goes_first(const Reading& reading) const {
  if (reading.canaries_due.empty()) return false;
  return std::ranges::contains(reading.canaries_due, request_.id) ||
         reading.needs.call_for(survey_.missing_from);
}

// An election leader's host lets waiting hosts pass, so that leadership moves only once, to an
// upgraded host. This only orders the queue: the leader never waits for an absent or blocked host.
bool AcquireMachine::goes_last(Instant now, const Reading& reading) const {
  return survey_.leader_yields_until > now && !goes_first(reading) && !survey_.is_away &&
         !reading.snapshot.record.begun;
}

std::optional<std::string> AcquireMachine::need_to_store(const Reading& reading) const {
  if (reading.follows_note || !reading.short_group || !goes_first(reading)) return std::nullopt;
  return reading.needs.update(*reading.short_group);
}

// Derives the host's zone and queue priority from the plan. Returns false if the caller must read
// the store again. Another read is needed if the zone or the priority has changed, or if the last
// read lacks the instances of the services that must keep a minimum up. `stays_out`: the host is
// held, or its window is closed.
bool AcquireMachine::choose_queue(Clocks clocks, const Reading& reading, bool stays_out) {
  const Snapshot& snapshot = reading.snapshot;
  const std::vector<RolloutPlan::KeepUp>& services = snapshot.plan.value().terms.keep_up;
  const bool is_next =
      reading.gate.ahead.empty() && (reading.gate.taken || reading.zone.ahead.empty());
  // Do not read the services while the cluster, an election or a service blocks this host.
  if (services_.needs(services,
                      (is_next || goes_first(reading)) && !survey_.is_needed_by_group && !stays_out,
                      is_read_stale_) &&
      !reading.capacity) {
    return false;
  }

  std::string zone = listed_zone(snapshot.list, request_.id).value_or("");
  if (zone.empty()) zone = own_zone_;
  const bool is_exempt = !services.empty() && services_.own_instances().empty();
  const bool is_awaited = reading.canaries_due.empty()
                              ? survey_.is_away
                              : !survey_.missing_from.empty() && goes_first(reading);
  std::string rank =
      goes_last(clocks.now, reading) ? kLastRank : queue_rank(snapshot, is_exempt, is_awaited);
  if (phase_ == Phase::yielding && !services.empty() && !is_exempt) {
    rank = lane_rank(rank, services_.cost() + (survey_.has_other_permit ? request_.id : ""));
  }
  if (zone == request_.zone && rank == lease_.rank) return true;
  drop_lease(clocks);
  lease_.zone.queue = keys_.zone_queue(zone);
  request_.zone = std::move(zone);
  lease_.rank = std::move(rank);
  return false;
}

// Returns the note that lists this host in the status while it is in no queue, or nullopt if no
// write is needed. The note shows that the host awaits a maintenance window or, if the plan has a
// host list, that the host has made a request.
std::optional<Waiter> AcquireMachine::note_to_store(const Reading& reading) const {
  const Snapshot& snapshot = reading.snapshot;
  const RolloutRefusal* closed = waits_ ? reading.find(RolloutReason::window_closed) : nullptr;
  const std::int64_t until_ms = closed == nullptr ? 0 : closed->until_ms;
  const bool is_unknown =
      snapshot.plan.value().has_list && !snapshot.noted && snapshot.record_revision == 0;
  const bool is_news = is_unknown || (closed != nullptr && until_ms != snapshot.noted_until_ms);
  if (!is_news || reading.follows_note) return std::nullopt;
  return Waiter{request_.id, request_.zone, since_ms_, until_ms};
}

// Stores the status note. For a host that goes_first(), also stores which group blocks it.
void AcquireMachine::write_note(Clocks clocks, const Reading& reading) {
  const Snapshot& snapshot = reading.snapshot;
  Change change(keys_, snapshot, clocks.wall_ms);
  if (const std::optional<Waiter> note = note_to_store(reading)) {
    change.put(Keys::of(keys_.notes, request_.id), session::encode_record(*note));
  }
  const std::optional<std::string> need = need_to_store(reading);
  if (need) change.put(Keys::of(keys_.needs, request_.id), *need);
  // The caller's time may run out during the write.
  if (need && !refusal_) refusal_ = reading.obstacles.front();
  Txn txn = change.txn();
  for (const std::string& prefix : {keys_.notes, keys_.needs}) {
    txn.compares.push_back(
        session::unchanged_since(Keys::of(prefix, request_.id), snapshot.revision));
  }
  send(clocks, Request::note, std::move(txn));
}

void AcquireMachine::join_queue(Clocks clocks, const Reading& reading) {
  QueueTicket& ticket = lease_.zone.queue.empty() || reading.zone.taken ? lease_.gate : lease_.zone;
  const std::int64_t revision = reading.snapshot.revision;
  if (ticket.key.empty())
    ticket.key = ticket.queue + lease_.rank + semaphore::ticket(revision, random_.next());
  const RolloutRequest& own = request_;
  const Waiter waiter{own.id,         own.zone,          since_ms_,       0,
                      own.drain_host, own.drain_aliases, own.fingerprint, own.drain_names};
  send(clocks, Request::update,
       {.success = {Put{ticket.key, session::encode_record(waiter), lease_.id}}});
}

void AcquireMachine::report_waiting(Clocks clocks, const Reading& reading) {
  RolloutRefusal refusal{RolloutReason::queued, "other hosts come first"};
  if (clocks.now < grace_until_ && !goes_last(clocks.now, reading)) {
    refusal.text = formatted("after an outage, hosts at work have {} s to put their permits back",
                             semaphore::kReinstatementGrace.count());
  }
  if (!reading.obstacles.empty()) refusal = reading.obstacles.front();
  if (done_refusal_)
    refusal = {RolloutReason::soaking, "the recheck follows when the wave has ended and soaked"};
  // Report the reason for waiting only when it changes, or when a new version was started. Starting
  // a version deletes the reasons that hosts have published, so ours must be published again.
  const std::int64_t round = reading.snapshot.round();
  if (std::exchange(refused_round_, round) == round && refusal_ == refusal) return;
  refusal_ = refusal;
  actions_.emplace_back(Fact(std::move(refusal)));
}

// Waits for a change to the plan or to the key `watched`. If `is_first` is true, no host is ahead
// in the queue, so this host also wakes up when a deadline or the wait between waves ends.
void AcquireMachine::wait(Clocks clocks, const Reading& reading, const std::string& watched,
                          bool is_first) {
  end_outage();
  report_waiting(clocks, reading);
  for (auto& update : watches_.set(keys_, reading.snapshot, watched, instances_to_watch(reading))) {
    std::visit([this](auto& action) { actions_.emplace_back(std::move(action)); }, update);
  }
  if (!reading.obstacles.empty()) survey_.yielded_at = -1;
  const bool may_be_needed = !survey_.missing_from.empty();
  // A command for a single host rewrites the plan unchanged. The rewrite has to wake only the first
  // host in the queue, and hosts whose rank depends on other hosts.
  const bool minds_others = is_first || done_refusal_ || may_be_needed || goes_first(reading) ||
                            reading.snapshot.record.begun;
  watches_.known_plan = minds_others ? "" : reading.snapshot.plan_value;
  // Without a lease to renew, the host would not notice an outage.
  if (lease_.id == 0 && !done_refusal_) timers_.note_outage();
  if (is_read_stale_) return read(clocks);
  const bool awaits_canary = reading.find(RolloutReason::canaries_first) != nullptr;
  // Repeat the survey later, because another plan may leave the host drained meanwhile.
  if (awaits_canary && (!may_be_needed || reading.needs.are_canaries_stuck())) survey_.round = 0;
  std::int64_t wake_ms = reading.window_changes_ms;
  const auto wake_by = [&wake_ms, clocks](std::int64_t time_ms) {
    if (time_ms > clocks.wall_ms && (wake_ms == 0 || time_ms < wake_ms)) wake_ms = time_ms;
  };
  watches_.zone_permits.clear();
  if (is_first) {
    for (const RolloutRefusal& obstacle : reading.obstacles) wake_by(obstacle.until_ms);
    for (const Holder& holder : reading.snapshot.holders) {
      wake_by(holder.deadline_ms);
      if (holder.zone == request_.zone)
        watches_.zone_permits.push_back(Keys::of(keys_.holders, holder.id));
    }
  }
  const std::chrono::seconds interval(kQueuePollIntervalSeconds / 2 +
                                      random_.below(kQueuePollIntervalSeconds));
  const bool may_move_to_front = goes_first(reading) && lease_.id != 0;
  read_at_ = clocks.now + (is_first || may_move_to_front ? kHeadPollInterval : Duration(interval));
  if (is_first && reading.capacity &&
      std::ranges::max(reading.capacity->instances_up()) > kLargeServiceInstances) {
    read_at_ = clocks.now + kLargeServicePollInterval;
  }
  if (done_refusal_) read_at_ = clocks.now + kRecheckPollInterval;
  if (survey_.is_needed_by_group) read_at_ = clocks.now + kGroupPollInterval;
  // A survey takes many requests, so poll less often if each poll causes a survey.
  if (may_be_needed && awaits_canary && lease_.id != 0) {
    read_at_ = clocks.now + (survey_.round == 0 ? kHeadPollInterval : kGroupPollInterval);
  }
  if (is_first || done_refusal_) read_at_ = std::min(read_at_, timers_.next_end());
  if (clocks.now < grace_until_) read_at_ = std::min(read_at_, grace_until_);
  alarm_.set(clocks, wake_ms);
}

std::vector<Watches::Target> AcquireMachine::instances_to_watch(const Reading& reading) const {
  const std::vector<RolloutPlan::KeepUp>& services = reading.snapshot.plan.value().terms.keep_up;
  std::vector<Watches::Target> targets;
  const auto watch_all = [&](const std::set<std::string>& keys) {
    for (const std::string& key : keys) targets.push_back({key, services_.revision()});
  };
  if (reading.find(RolloutReason::keep_up) != nullptr && reading.gate.taken &&
      reading.gate.ahead.empty()) {
    for (const RolloutPlan::KeepUp& term : services) {
      targets.push_back({registry::service_prefix(term.service), reading.snapshot.revision});
    }
    watch_all(reading.capacity.value().counted_permits());
  } else if (!services.empty() && lease_.id != 0) {
    watch_all(services_.own_instances());
  }
  return targets;
}

void AcquireMachine::on_watch(Clocks clocks, machine::WatchId id, const WatchNotice& notice) {
  using Kind = WatchNotice::Kind;
  if (phase_ == Phase::ended || notice.kind == Kind::created || notice.kind == Kind::progress)
    return;
  if (static_cast<std::size_t>(id) >= Watches::kFirstInstanceSlot) services_.on_instance_changed();
  if (notice.kind != Kind::events) {
    if (notice.error.reason == ErrorReason::store_replaced) had_outage_ = true;
    watches_.on_ended(id);
    if (pending_ == Request::none) read_at_ = clocks.now + std::chrono::seconds(1);
    return;
  }
  if (pending_ != Request::none) {
    is_read_stale_ = true;
    return;
  }
  if (watches_.wakes_host(keys_, id, notice.events)) read(clocks);
}

void AcquireMachine::survey_groups(Clocks clocks, const Reading& reading) {
  const bool is_wanted =
      surveys_ == Surveys::always || (surveys_ == Surveys::for_keep_up && reading.capacity);
  if (!is_wanted) return admit(clocks, reading, {});
  reads_briefly_ = false;  // Checking the groups needs all permits.
  if (reading.snapshot.permit_count != 0) return read(clocks);
  pending_ = Request::survey;
  survey_.reading = reading;
  read_at_ = clocks.now + kSurveyPollInterval;
  const bool is_poll =
      reading.only_asks_if_away || survey_.is_needed_by_group || survey_.lacked_capacity;
  actions_.emplace_back(Fact(SurveyWanted{is_poll}));
}

// Adds the names that the survey has found for this machine to the request. Returns whether any of
// them is new.
bool AcquireMachine::learn_names(const GroupSurvey& survey) {
  bool has_learned = false;
  for (const auto& [found, known] : {std::pair(&survey.aliases, &request_.drain_aliases),
                                     std::pair(&survey.shared_names, &request_.drain_names)}) {
    for (const std::string& name : *found) {
      if (std::ranges::contains(*known, name)) continue;
      known->push_back(name);
      has_learned = true;
    }
  }
  return has_learned;
}

void AcquireMachine::apply_survey(Clocks clocks) {
  if (!survey_.answer) {
    read_at_ = clocks.now + kSurveyPollInterval;
    return;
  }
  pending_ = Request::none;
  const Result<GroupSurvey> survey = std::exchange(survey_.answer, std::nullopt).value();
  Reading reading = std::exchange(survey_.reading, std::nullopt).value();
  if (!survey) return on_error(clocks, survey.error());
  survey_.round = reading.snapshot.round();
  const bool went_first = goes_first(reading);
  const bool was_away = std::exchange(survey_.is_away, !survey->left_drains().empty());
  survey_.missing_from = survey->missing_from();
  if (!survey_.leader_yields_until) survey_.leader_yields_until = clocks.now + kYieldMax;
  if (std::ranges::none_of(survey->groups, &Group::can_hand_over)) survey_.leader_yields_until = {};
  const bool awaits_canary = went_first && !goes_first(reading);
  const bool has_new_names = learn_names(*survey);
  const auto is_own = [this](const Holder& one) { return is_for_same_host(one, request_); };
  const bool had_other_permit =
      std::exchange(survey_.has_other_permit, std::ranges::any_of(survey->other_permits, is_own));
  if (reading.only_asks_if_away || (was_away && !survey_.is_away) || awaits_canary)
    return read(clocks);
  // Evaluate keep_up again with the host's new names and the other rollouts' permits. Reuse the
  // last response, because a host with a short timeout has no time for another read.
  const bool lacked_capacity = std::exchange(survey_.lacked_capacity, false);
  if (reading.capacity && !survey_.is_needed_by_group &&
      (has_new_names || !survey->other_permits.empty())) {
    reading.capacity =
        services_.take(reading.snapshot, reading.answer, request_, survey->other_permits);
    if (auto lack = reading.capacity.value().obstacle(request_.drain_host,
                                                      &reading.short_group.emplace())) {
      reading.obstacles = {*std::move(lack)};
      return wait_for_capacity(clocks, reading,
                               has_new_names || had_other_permit != survey_.has_other_permit);
    }
  }
  auto refusal = group_obstacle(keys_, reading.snapshot, *survey, clocks.wall_ms,
                                &reading.short_group.emplace());
  const bool has_left_queue = std::exchange(survey_.is_needed_by_group, refusal.has_value());
  if (!refusal) {
    // The maintenance window might have closed while the caller was checking the health of the
    // cluster and the elections.
    const bool is_late =
        reading.window_changes_ms != 0 && clocks.wall_ms >= reading.window_changes_ms;
    if (has_left_queue || lacked_capacity || is_late || had_outage_) return read(clocks);
    const std::int64_t tally = reading.snapshot.tally_revision;
    if (waits_ && refusal_ && goes_last(clocks.now, reading) &&
        std::exchange(survey_.yielded_at, tally) != tally) {
      grace_until_ = clocks.now + kFollowersHeadStart;
      return read(clocks);
    }
    return admit(clocks, reading, *survey);
  }
  reading.obstacles = {*refusal};
  if (need_to_store(reading)) return write_note(clocks, reading);
  if (!waits_) return end(clocks, RolloutAdmission{.refusal = *std::move(refusal)});
  drop_lease(clocks);
  wait(clocks, reading, "", false);
}

// Set `has_news` if the survey may have changed the host's lane; see lane_rank().
void AcquireMachine::wait_for_capacity(Clocks clocks, const Reading& reading, bool has_news) {
  survey_.lacked_capacity = true;
  if (need_to_store(reading)) return write_note(clocks, reading);
  if (!waits_) return end(clocks, RolloutAdmission{.refusal = reading.obstacles.front()});
  report_waiting(clocks, reading);
  if (std::exchange(phase_, Phase::yielding) != Phase::yielding || has_news) return read(clocks);
  wait(clocks, reading, keys_.shared, true);
}

void AcquireMachine::admit(Clocks clocks, const Reading& reading, const GroupSurvey& survey) {
  const Snapshot& snapshot = reading.snapshot;
  CONCLAVE_CHECK(!attempt_.is_in_doubt, "two admissions of one host could both succeed");
  Change change(keys_, snapshot, clocks.wall_ms);
  // Give each attempt its own token. An earlier attempt whose reply was lost may have created a
  // permit that was revoked since, and the two permits must not be confused.
  token_ = session::hex16(random_.next());
  Holder permit =
      change.admit(request_, token_, survey.lines(), survey.own_services, survey.reboot_mode);
  attempt_ = {{std::move(permit), snapshot.plan.value()}, snapshot.tally_revision};
  for (const std::string& key : {lease_.gate.key, lease_.zone.key}) {
    if (!key.empty()) change.erase(key);
  }
  if (goes_first(reading)) change.erase(Keys::of(keys_.needs, request_.id));
  Txn txn = change.txn();
  const bool costs_capacity = reading.capacity && !services_.own_instances().empty();
  const auto& guards =
      survey.needs_all_guards || costs_capacity ? survey.guards : survey.host_guards;
  txn.compares.append_range(guards);
  // We ignored this host's failed runs in other rollouts. Fail if an operator retries one now.
  for (const OtherRun& run : survey.own_runs) {
    const Holder& other = run.permit;
    if (other.rollout.empty() || txn.compares.size() >= kComparesMax) continue;
    txn.compares.push_back(
        modified_at(Keys::of(Keys(other.rollout).holders, other.id), other.mod_revision));
  }
  if (reading.capacity) reading.capacity->guard(request_.drain_host, txn.compares);
  check_admission(reading, txn);
  send(clocks, Request::admission, std::move(txn));
}

// Asserts the safety rules. No content of the store may be able to trigger these checks.
void AcquireMachine::check_admission(const Reading& reading, const Txn& txn) const {
  const Snapshot& snapshot = reading.snapshot;
  const StoredPlan& stored = snapshot.plan.value();
  const RolloutPlan& plan = stored.terms;
  CONCLAVE_CHECK(!stored.aborted && stops(snapshot).empty(), "a stopped rollout admits a host");
  CONCLAVE_CHECK(snapshot.own() == nullptr, "a host gets a second permit");
  CONCLAVE_CHECK(!stored.has_list || listed_zone(snapshot.list, snapshot.id),
                 "a host that is not listed is admitted");
  CONCLAVE_CHECK(canaries_due(snapshot).empty() || goes_first(reading),
                 "a host is admitted before a canary");
  CONCLAVE_CHECK(snapshot.permits() < plan.limit.of(plan.fleet), "a permit exceeds the limit");
  CONCLAVE_CHECK(request_.zone.empty() || !plan.zone_limit ||
                     std::ranges::count(snapshot.holders, request_.zone, &Holder::zone) <
                         plan.zone_limit->of(plan.fleet),
                 "a permit exceeds the limit of its zone");
  for (const std::string& key : {keys_.plan, keys_.tally, keys_.failures, keys_.restored}) {
    CONCLAVE_CHECK(std::ranges::contains(txn.compares, key, &Compare::key),
                   "an admission does not compare " + key);
  }
}

void AcquireMachine::on_grant(Clocks clocks, const Result<Grant>& answer) {
  if (phase_ == Phase::ended) return;
  pending_ = Request::none;
  if (!answer) return on_error(clocks, answer.error());
  lease_.id = answer->id;
  lease_.renew_at = clocks.now + Duration(request_.ttl) / 3;
  read(clocks);
}

void AcquireMachine::on_renew(Clocks clocks, const Result<Renewal>& answer) {
  const bool current = std::exchange(lease_.renewing, 0) == lease_.id;
  if (phase_ == Phase::ended || lease_.id == 0) return;
  lease_.renew_at = clocks.now + Duration(request_.ttl) / (answer && current ? 3 : 10);
  if (answer || !current) return;
  had_outage_ = true;
  timers_.note_outage();
  if (answer.error().code == Errc::not_found) drop_lease(clocks);
  // The renewal has failed. Read the store now, because only a failed transaction makes us report
  // an outage to the caller.
  is_read_stale_ = true;
  if (pending_ == Request::none) read(clocks);
}

void AcquireMachine::drop_lease(Clocks clocks) {
  if (const auto revoke = lease_.drop(clocks.now)) actions_.emplace_back(*revoke);
}

void AcquireMachine::on_revoke(Clocks /*clocks*/, const Result<void>& /*answer*/) {
  if (--lease_.revoking == 0 && deferred_end_) actions_.emplace_back(Fact(*deferred_end_));
}

void AcquireMachine::on_error(Clocks clocks, const Error& error) {
  if (!machine::is_transient(error.code) && !machine::is_store_full(error) &&
      error.code != Errc::not_found) {
    return end(clocks, error);
  }
  timers_.note_outage();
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
  if (phase_ == Phase::ended) return Instant::max();
  return std::min(
      {read_at_, lease_.renew_at, alarm_.timer(), giving_up_ ? giving_up_->by : Instant::max()});
}

void AcquireMachine::on_timer(Clocks clocks) {
  if (phase_ == Phase::ended) return;
  if (giving_up_ && clocks.now >= giving_up_->by) return end(clocks, answer_without_permit());
  if (const auto renew = lease_.renew_if_due(clocks.now)) actions_.emplace_back(*renew);
  if (!alarm_.rings(clocks) && clocks.now < read_at_) return;
  read_at_ = Instant::max();
  if (pending_ == Request::survey) return apply_survey(clocks);
  if (pending_ == Request::none) read(clocks);
}

void AcquireMachine::give_up(Clocks clocks, bool cancelled) {
  // If the caller has just delivered the health survey, try for the permit despite the timeout. A
  // survey is slow while a member is dead, so a host with a short timeout would otherwise never
  // upgrade.
  if (phase_ != Phase::ended && pending_ == Request::survey && !cancelled) apply_survey(clocks);
  if (phase_ == Phase::ended || giving_up_) return;
  giving_up_ = {clocks.now + machine::kRequestTimeout, cancelled};
  if (pending_ != Request::admission && !attempt_.is_in_doubt) end(clocks, answer_without_permit());
}

Result<RolloutAdmission> AcquireMachine::answer_without_permit() const {
  if (pending_ == Request::admission || attempt_.is_in_doubt) {
    return Error{Errc::unknown_outcome, "the cluster has not answered, so " + request_.id +
                                            " may hold a permit of " + keys_.name + ": ask again"};
  }
  if (giving_up_ && giving_up_->is_cancelled)
    return Error{Errc::cancelled, "the wait was interrupted"};
  if (outage_ && machine::is_store_full(*outage_)) return *outage_;
  if (outage_) return Error{Errc::unavailable, outage_->message, outage_->reason};
  if (done_refusal_) return RolloutAdmission{.refusal = *done_refusal_};
  if (refusal_) return RolloutAdmission{.refusal = *refusal_};
  if (phase_ != Phase::direct)
    return RolloutAdmission{.refusal = {RolloutReason::queued, "others were faster"}};
  return Error{Errc::unavailable, "no answer from the cluster in time"};
}

// Ends the request. The result is delivered only after the lease is revoked, so that the host
// leaves no key in a queue. A new permit is delivered at once, as its grant deleted the queue keys.
void AcquireMachine::end(Clocks clocks, Result<RolloutAdmission> answer) {
  phase_ = Phase::ended;
  if (answer) answer->done_as_other_host = done_as_other_host_;
  const bool is_new_permit = answer && answer->permit && !answer->permit->resumed;
  drop_lease(clocks);
  if (lease_.revoking > 0 && !is_new_permit) {
    deferred_end_ = machine::Ended<Value>{std::move(answer)};
  } else {
    actions_.emplace_back(Fact(machine::Ended<Value>{std::move(answer)}));
  }
}

}  // namespace conclave::rollout
