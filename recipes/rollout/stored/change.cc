#include "conclave/rollout/stored/change.h"

#include <algorithm>

#include "conclave/base/check.h"
#include "conclave/base/text/format.h"
#include "conclave/machine/store_timer.h"
#include "conclave/rollout/rules/obstacles.h"
#include "conclave/session/fields.h"

namespace conclave::rollout {
namespace {

using HostState = RolloutHost::State;
using ResultKind = RolloutResult::Kind;

constexpr const char* kOverdueReason = "it has passed its deadline";
constexpr const char* kLateRecheckReason = "it has not reported its recheck within the deadline";
constexpr std::size_t kFormerHostsMax = 8;

std::vector<const Holder*> uncounted_late(const Snapshot& snapshot, std::int64_t now_ms) {
  std::vector<const Holder*> late;
  for (const Holder& holder : snapshot.holders) {
    if (holder.is_late(now_ms) && !holder.is_counted()) late.push_back(&holder);
  }
  if (!are_rechecks_late(snapshot, now_ms)) return late;
  // Count only the first few late health checks, because most snapshots omit the rest.
  std::int64_t read = 0;
  for (const Holder& owed : snapshot.owed_rechecks) {
    if (read++ <= kRechecksNamed && !owed.overdue) late.push_back(&owed);
  }
  return late;
}

}  // namespace

Change::Change(const Keys& keys, const Snapshot& snapshot, std::int64_t now_ms)
    : keys_(keys),
      snapshot_(snapshot),
      now_ms_(now_ms),
      round_(snapshot.round()),
      tally_(snapshot.tally),
      failures_(snapshot.failures) {}

bool Change::is_current(const Holder& holder) const {
  return holder.round == round_;
}

bool Change::is_canary(const std::string& id) const {
  return snapshot_.plan && std::ranges::contains(snapshot_.plan->terms.canaries, id);
}

void Change::put(std::string key, std::string value) {
  txn_.success.emplace_back(Put{.key = std::move(key), .value = std::move(value)});
}

void Change::erase(std::string key, std::string range_end) {
  txn_.success.emplace_back(Delete{.key = std::move(key), .range_end = std::move(range_end)});
}

void Change::write(const Holder& holder) {
  const std::string key = Keys::of(keys_.holders, holder.id);
  txn_.compares.push_back(modified_at(key, holder.mod_revision));
  put(key, holder.encode());
}

void Change::write(const std::string& id, const Record& record) {
  put(Keys::of(keys_.records, id), record.encode(round_));
  // If a canary has to run again, as after a skip, the other hosts must wait for it again.
  if (record.state < HostState::skipped) std::erase(tally_.canaries_passed, id);
  if (id == snapshot_.id && snapshot_.rechecks.contains(id)) owes_recheck_ = false;
}

void Change::reopen(const Record& record) {
  if (!tally_.past_first && tally_.first > 0) --tally_.first;
  write(snapshot_.id, record);
}

void Change::start_deadline(Holder& holder, std::chrono::milliseconds length) {
  const bool has_deadline = length.count() != 0;
  holder.deadline_ms = has_deadline ? now_ms_ + length.count() : 0;
  holder.timer = has_deadline ? Keys::of(keys_.deadline_timers, holder.id) : "";
  holder.timer_ms = length.count();
  holder.timer_running = has_deadline;
  if (has_deadline) txn_.success.emplace_back(machine::start_timer(holder.timer, length));
}

void Change::start_soak(const RolloutPlan& plan) {
  session::Fields ended;
  ended.set("ended_ms", now_ms_);
  if (const std::chrono::milliseconds length = soak_of(plan); length.count() != 0) {
    // Fail if another host has finished since our read, so that we do not replace its newer timer.
    txn_.compares.push_back(modified_at(keys_.ended, snapshot_.ended_revision));
    ended.set("timer", keys_.soak_timer);
    ended.set("timer_ms", length.count());
    txn_.success.emplace_back(machine::start_timer(keys_.soak_timer, length));
  }
  if (start_recheck_deadline(plan)) ended.set("recheck_timer", keys_.recheck_timer);
  put(keys_.ended, ended.encode());
}

bool Change::start_recheck_deadline(const RolloutPlan& plan) {
  if (plan.deadline.count() == 0 || !wave_needs_rechecks(plan, tally_)) return false;
  txn_.success.emplace_back(
      machine::start_timer(keys_.recheck_timer, soak_of(plan) + plan.deadline));
  return true;
}

void Change::pass_canary(const std::string& id) {
  if (is_canary(id) && !std::ranges::contains(tally_.canaries_passed, id)) {
    tally_.canaries_passed.push_back(id);
  }
}

// Every new permit rewrites the count of started hosts, even if it is unchanged. So when two hosts
// race for a permit, the slower host's transaction fails its compare.
void Change::count_begun(Holder& holder) {
  rewrites_tally_ = true;
  if (holder.serial > snapshot_.latest_serial) {
    put(Keys::of(keys_.serials, holder.id), holder.encode());
  }
  if (!is_current(holder)) return;
  holder.fresh = !snapshot_.record.begun;
  if (holder.fresh) ++tally_.begun;
  // A backup from before a retry shows the host as done, and counts it in the first wave. Subtract
  // the host, so that it is not counted twice. For a new permit, admit() has already done so.
  const bool is_counted = !admits_ && snapshot_.record.state == HostState::done;
  if (is_counted && !tally_.past_first && tally_.first > 0) --tally_.first;
  if (holder.first_wave && !tally_.past_first) ++tally_.first;
}

Holder Change::admit(const RolloutRequest& request, const std::string& token,
                     std::vector<std::string> groups, std::vector<std::string> services,
                     std::string reboot_mode) {
  const RolloutPlan& plan = snapshot_.plan.value().terms;
  const std::vector<std::int64_t> sizes = plan.wave_sizes();
  // A host that has already upgraded gets a new permit only if its machine was reinstalled. The
  // host already counts towards a wave, so this permit must not start the next wave.
  Record record = snapshot_.record;
  if (record.state == HostState::done) {
    std::vector<std::string>& former = record.former_hosts;
    if (former.size() >= kFormerHostsMax) former.erase(former.begin());
    former.push_back(record.machine);
    record.state = HostState::due;
    record.reason = "it is a new machine";
    reopen(record);
  } else if (sizes.empty() || (tally_.first >= sizes.front() && canaries_due(snapshot_).empty())) {
    tally_.past_first = true;
  }
  Holder holder{.id = request.id,
                .zone = request.zone,
                .version = plan.version,
                .machine = request.machine,
                .token = token,
                .round = round_,
                .attempt = snapshot_.record.attempts + 1,
                .since_ms = now_ms_,
                .first_wave = !tally_.past_first,
                .approval = snapshot_.plan.value().approval(),
                .drain_host = request.drain_host,
                .address = request.address,
                .drain_aliases = request.drain_aliases,
                .groups = std::move(groups),
                .fingerprint = request.fingerprint,
                .drain_names = request.drain_names,
                .services = std::move(services),
                .former_hosts = std::move(record.former_hosts),
                .reboot_mode = std::move(reboot_mode),
                .notes_repair = true};
  if (!holder.machine.empty()) holder.serial = std::max(snapshot_.latest_serial + 1, now_ms_);
  start_deadline(holder, plan.deadline);
  admits_ = true;
  count_begun(holder);
  write(holder);
  if (!holder.machine.empty()) put(keys_.receipt(holder.id, token), "");
  if (snapshot_.noted) erase(Keys::of(keys_.notes, holder.id));
  return holder;
}

void Change::apply_budget(std::int64_t budget, const std::string& latest) {
  if (!failures_.stop.empty() || failures_.count < std::max<std::int64_t>(budget, 1)) return;
  failures_.stop = "the failure budget is used up by " + std::to_string(failures_.count) +
                   (failures_.count == 1 ? " failure" : " failures") + latest;
}

// A host that misses its deadline and then fails counts as one failure. But if an operator has
// forgiven the missed deadline in between, the failure is counted again.
void Change::count_failure(const Holder& holder, const std::string& why) {
  const bool was_forgiven = std::erase(failures_.forgiven, holder.id) > 0;
  if (!holder.failure.empty() || (holder.overdue && !was_forgiven)) return;
  announce({"failure", holder.id, holder.version, why});
  if (!is_current(holder)) return;
  ++failures_.count;
  const bool always_stops = is_canary(holder.id) || holder.first_wave;
  if (always_stops && failures_.stop.empty()) {
    failures_.stop = is_canary(holder.id)
                         ? formatted("the canary {} has failed ({})", holder.id, why)
                         : formatted("{} has failed in the first wave ({})", holder.id, why);
  }
  apply_budget(snapshot_.plan.value().terms.failure_budget,
               formatted(", last {} ({})", holder.id, why));
}

void Change::forgive() {
  failures_ = {};
  for (const std::vector<Holder>* hosts : {&snapshot_.holders, &snapshot_.owed_rechecks}) {
    for (const Holder& host : *hosts) {
      if (host.overdue && host.failure.empty()) failures_.forgiven.push_back(host.id);
    }
  }
}

void Change::record(const Holder& holder, HostState state, const std::string& reason) {
  if (state == HostState::done || state == HostState::skipped) pass_canary(holder.id);
  // A plan without a version lets a host upgrade any number of times, so only failures are stored.
  // For any other result, just delete the host's key. A delete works even if the store is full.
  if (holder.version.empty() && (state == HostState::done || state == HostState::due)) {
    return erase(Keys::of(keys_.records, holder.id));
  }
  const bool begun = state != HostState::due || !holder.fresh;
  if (!begun) tally_.begun = std::max<std::int64_t>(tally_.begun - 1, 0);
  write(holder.id, Record{.state = state,
                          .begun = begun,
                          .attempts = holder.attempt,
                          .zone = holder.zone,
                          .machine = holder.machine,
                          .reason = reason,
                          .ended_ms = now_ms_,
                          .took_ms = std::max<std::int64_t>(now_ms_ - holder.since_ms, 0),
                          .address = holder.address,
                          .former_hosts = holder.id == snapshot_.id ? snapshot_.record.former_hosts
                                                                    : holder.former_hosts,
                          .output = state == HostState::failed ? holder.output : ""});
  const RolloutPlan& plan = snapshot_.plan.value().terms;
  if (state == HostState::due) {
    // This host returns its permit without having upgraded. The wave's second health checks cannot
    // begin while a host of the wave holds a permit, so restart the checks' deadline.
    start_recheck_deadline(plan);
    return;
  }
  start_soak(plan);
  // Require a second health check only if the request named its machine. Other requests may come
  // from a proxy such as `conclave fleetlock`, which cannot check the host's health.
  if (state == HostState::done && !holder.machine.empty() && wave_needs_rechecks(plan, tally_)) {
    owes_recheck_ = true;
  }
}

// Records for other rollouts whether the host may be half upgraded; see rules/other_plans.h.
void Change::note_damage(Holder holder, HostState state) {
  if (!holder.is_upgrade()) return;
  const std::string key = Keys::of(keys_.unrepaired, holder.id);
  holder.output.clear();
  const bool is_cut_short = state == HostState::skipped && holder.is_skipped();
  if ((state == HostState::failed || is_cut_short) && holder.notes_repair)
    put(key, holder.encode());
  if (state == HostState::done) erase(key);
}

void Change::free_permit(const Holder& holder, HostState state, const std::string& reason) {
  const std::string key = Keys::of(keys_.holders, holder.id);
  txn_.compares.push_back(modified_at(key, holder.mod_revision));
  erase(key);
  if (!holder.timer.empty()) {
    // Ask for the deleted timer key back, so that its lease can be revoked afterwards.
    txn_.success.emplace_back(
        Delete{.key = Keys::of(keys_.deadline_timers, holder.id), .prev_kv = true});
  }
  note_damage(holder, state);
  if (!is_current(holder)) return;
  if (state != HostState::done && holder.first_wave && tally_.first > 0) --tally_.first;
  record(holder, state, reason);
}

void Change::finish(const Holder& holder, const RolloutResult& result) {
  const std::string reason = result.reason.empty() ? "no reason was given" : result.reason;
  if (result.kind == ResultKind::failure || result.kind == ResultKind::broken) {
    count_failure(holder, reason);
    announce({"failure", holder.id, holder.version, reason});
  } else if (result.kind == ResultKind::postponed) {
    announce({"postponed", holder.id, holder.version, result.reason});
  }
  Holder failed = holder;
  failed.output = result.output;
  if (result.kind == ResultKind::broken) {
    failed.failure = reason;
    note_damage(failed, HostState::failed);
    return write(failed);
  }
  if (!holder.machine.empty()) {
    erase(keys_.receipt(holder.id, holder.token));
    erase(Keys::of(keys_.reports, holder.id));
    if (result.kind != ResultKind::postponed) erase(Keys::of(keys_.postponements, holder.id));
  }
  if (result.kind == ResultKind::failure) return free_permit(failed, HostState::failed, reason);
  if (result.kind == ResultKind::success) {
    const std::string key = Keys::of(keys_.warnings, holder.id);
    result.warning.empty()
        ? erase(key)
        : put(key, session::encode_record(Warning{round_, result.warning, now_ms_}));
    if (!result.warning.empty()) {
      announce({"success", holder.id, holder.version, "it warns that " + result.warning});
    }
  }
  free_permit(holder, result.kind == ResultKind::success ? HostState::done : HostState::due,
              result.reason);
}

Holder Change::as_permit(const Holder& owed_recheck) const {
  return {.id = owed_recheck.id,
          .version = snapshot_.plan.value().terms.version,
          .round = round_,
          .first_wave = !tally_.past_first,
          .overdue = owed_recheck.overdue};
}

void Change::settle_overdue(const Holder& holder) {
  if (holder.is_recheck) {
    const std::string key = Keys::of(keys_.rechecks, holder.id);
    txn_.compares.push_back(modified_at(key, holder.mod_revision));
    txn_.compares.push_back(modified_at(keys_.ended, snapshot_.ended_revision));
    put(key, "overdue=1\n");
    if (!holder.overdue) count_failure(as_permit(holder), kLateRecheckReason);
    return;
  }
  if (!holder.is_counted() && !holder.is_skipped()) count_failure(holder, kOverdueReason);
  if (snapshot_.plan.value().terms.release_overdue && holder.is_counted()) {
    announce({"release", holder.id, holder.version, kOverdueReason});
    if (holder.is_skipped()) return free_skipped_permit(holder);
    return free_permit(holder, HostState::failed,
                       holder.failure.empty() ? kOverdueReason : holder.failure);
  }
  Holder counted = holder;
  counted.overdue = true;
  write(counted);
}

void Change::pause_after_restore(std::int64_t known_approval, const std::string& reason) {
  if (snapshot_.plan && snapshot_.plan->approval() > known_approval) return;
  session::Fields fields;
  fields.set("reason", reason);
  put(keys_.restored, fields.encode());
  announce({"pause", "", snapshot_.plan ? snapshot_.plan->terms.version : "", reason});
}

void Change::end_recheck(const std::string& failure) {
  const std::string& version = snapshot_.plan.value().terms.version;
  const auto owed = std::ranges::find(snapshot_.owed_rechecks, snapshot_.id, &Holder::id);
  CONCLAVE_CHECK(owed != snapshot_.owed_rechecks.end(), snapshot_.id);
  txn_.compares.push_back(modified_at(Keys::of(keys_.rechecks, snapshot_.id), owed->mod_revision));
  if (failure.empty()) {
    // Fail if another host has finished meanwhile. Its result restarts the wait between waves, and
    // this health check counts only if it ran after the wait.
    txn_.compares.push_back(modified_at(keys_.ended, snapshot_.ended_revision));
    owes_recheck_ = false;
    // A health check that passes after its deadline still counts as a failure, because the
    // rollout's status has been showing that failure since the deadline.
    if (!owed->overdue && are_rechecks_late(snapshot_, now_ms_)) {
      return count_failure(as_permit(*owed), kLateRecheckReason);
    }
    return announce({"recheck", snapshot_.id, version, ""});
  }
  Record record = snapshot_.record;
  record.state = HostState::failed;
  record.reason = "its recheck has failed: " + failure;
  Holder permit = as_permit(*owed);
  permit.machine = record.machine;
  permit.notes_repair = true;
  count_failure(permit, record.reason);
  note_damage(permit, HostState::failed);
  announce({"failure", snapshot_.id, version, record.reason});
  reopen(record);
}

void Change::reinstate(const SavedPermit& permit, bool may_write_plan) {
  const std::string reason = "the store had lost what " + permit.holder.id + " was admitted for";
  // If the store has lost the plan or has only an older one, and we have permission, put the pause
  // into the plan itself. Otherwise use a separate pause key.
  if (may_write_plan && (!snapshot_.plan || round_ < permit.holder.round)) {
    StoredPlan plan = snapshot_.plan.value_or(permit.plan);
    round_ = plan.round;
    if (!std::exchange(plan.paused, true)) plan.pause_reason = reason;
    write(plan);
    announce({"pause", "", plan.terms.version, plan.pause_reason});
  } else {
    pause_after_restore(std::max(permit.plan.approval(), permit.holder.approval), reason);
  }
  Holder holder = permit.holder;
  holder.mod_revision = 0;
  // The store has lost the failure count along with the permit, so a failure must count again.
  if (holder.overdue && is_current(holder)) failures_.forgiven.push_back(holder.id);
  if (!holder.timer.empty()) start_deadline(holder, std::chrono::milliseconds(holder.timer_ms));
  count_begun(holder);
  write(holder);
  put(keys_.receipt(holder.id, holder.token), "");
}

void Change::record_late(const Holder& holder, const RolloutResult& result) {
  txn_.compares.push_back(absent(Keys::of(keys_.holders, holder.id)));
  const bool good = result.kind == ResultKind::success;
  Holder late = holder;
  late.output = result.output;
  // A revoked permit leaves a marker key (`receipt`), and an ended attempt is counted in the host's
  // result. If neither trace exists, the store was restored from a backup, so pause the rollout.
  if (!holder.machine.empty() && !snapshot_.receipt && snapshot_.record.attempts < holder.attempt) {
    pause_after_restore(std::max(holder.round, holder.approval),
                        "the store had lost the result of " + holder.id);
    late.overdue = false;  // The count of a missed deadline is lost too.
  }
  if (!good) count_failure(late, result.reason);
  late.first_wave = late.first_wave && good;
  count_begun(late);
  note_damage(late, good ? HostState::done : HostState::failed);
  record(late, good ? HostState::done : HostState::failed, result.reason);
  if (good) announce({"success", holder.id, holder.version, ""});
}

Txn Change::txn() {
  const auto compare = [this](const std::string& key, std::int64_t revision,
                              const std::string& value) {
    txn_.compares.push_back(modified_at(key, revision));
    if (admits_ && revision != 0) txn_.compares.push_back(value_is(key, value));
  };
  compare(keys_.plan, snapshot_.plan_revision, snapshot_.plan_value);
  if (!snapshot_.id.empty()) {
    txn_.compares.push_back(
        modified_at(Keys::of(keys_.records, snapshot_.id), snapshot_.record_revision));
  }
  if (rewrites_tally_ || tally_ != snapshot_.tally) {
    compare(keys_.tally, snapshot_.tally_revision, snapshot_.tally_value);
    put(keys_.tally, tally_.encode(round_));
  }
  if (admits_ || failures_ != snapshot_.failures) {
    compare(keys_.failures, snapshot_.failures_revision, snapshot_.failures_value);
  }
  if (failures_ != snapshot_.failures) put(keys_.failures, failures_.encode(round_));
  if (admits_) txn_.compares.push_back(modified_at(keys_.restored, snapshot_.restored_revision));
  if (owes_recheck_ == true) put(Keys::of(keys_.rechecks, snapshot_.id), "");
  if (owes_recheck_ == false) erase(Keys::of(keys_.rechecks, snapshot_.id));
  if (event_) put(keys_.news, encode_news(*event_));
  return std::move(txn_);
}

Failures failures_with_overdue(const Keys& keys, const Snapshot& snapshot, std::int64_t now_ms) {
  Change counting(keys, snapshot, now_ms);
  for (const Holder* late : uncounted_late(snapshot, now_ms)) counting.settle_overdue(*late);
  return counting.failures();
}

std::vector<RolloutEvent> events_of_overdue(const Keys& keys, const Snapshot& snapshot,
                                            std::int64_t now_ms) {
  std::vector<RolloutEvent> events;
  if (!snapshot.plan) return events;
  const std::string& version = snapshot.plan->terms.version;
  for (const Holder* late : uncounted_late(snapshot, now_ms)) {
    events.push_back({"failure", late->id, late->is_recheck ? version : late->version,
                      late->is_recheck ? kLateRecheckReason : kOverdueReason, snapshot.revision});
  }
  const std::string stop = failures_with_overdue(keys, snapshot, now_ms).stop;
  if (stop != snapshot.failures.stop)
    events.push_back({"stop", "", version, stop, snapshot.revision});
  return events;
}

}  // namespace conclave::rollout
