#include "conclave/runner/permit/pin_keeper.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "conclave/base/bytes.h"
#include "conclave/semaphore/admission.h"

namespace conclave::runner {

using semaphore::Holder;
using semaphore::Run;
using semaphore::StoredLimit;

namespace {

std::int64_t revision_of(const std::optional<KeyValue>& kv) {
  return kv ? kv->mod_revision : 0;
}

}  // namespace

PinKeeper::PinKeeper(PinnedRun run, HolderInfo process, std::optional<std::string> checkpoint,
                     Goal goal, bool maybe_recorded)
    : PermitKeeper(goal),
      run_(std::move(run)),
      process_(std::move(process)),
      keys_(run_.name),
      checkpoint_(std::move(checkpoint)),
      maybe_recorded_(maybe_recorded) {}

void PinKeeper::set_checkpoint(Instant now, std::string bytes) {
  checkpoint_ = std::move(bytes);
  copied_revision_.reset();
  copy_at_ = std::max<Instant>(copy_at_, now + kPollInterval);
  is_copying_ = false;
}

// Reads all holders only if our key is gone.
Txn PinKeeper::read_request() const {
  const Holder& own = run_.holder;
  Txn txn;
  txn.success = {
      Get{.key = keys_.limit},
      Get{.key = keys_.receipt(own.id, own.pin)},
      Get{.key = keys_.run(own.id)},
      Get{.key = keys_.latest_pin(own.id)},
      Get{.key = keys_.timer(own.id)},
      Get{.key = keys_.checkpoint(own.id), .keys_only = goal() != Goal::confirm || checkpoint_}};
  const Get holders{.key = keys_.holders, .range_end = prefix_end(keys_.holders)};
  if (own.key.empty()) {
    txn.success.emplace_back(holders);
  } else {
    txn.compares.push_back(exists(own.key));
    txn.failure = txn.success;
    txn.failure.emplace_back(holders);
    txn.success.emplace_back(Get{.key = own.key});
  }
  return txn;
}

Result<PinKeeper::Evidence> PinKeeper::take_snapshot(machine::Clocks /*clocks*/,
                                                     const TxnResult& response) {
  is_copying_ = false;
  const Holder& own = run_.holder;
  snapshot_ = {.revision = response.revision};
  for (const OpResult& result : response.results) {
    const auto* found = std::get_if<GetResult>(&result);
    if (found == nullptr)
      return Error{Errc::refused, "the server's answer does not match the request"};
    for (const KeyValue& kv : found->kvs) take_entry(kv);
  }
  return Evidence{.held = snapshot_.holder && rival() == nullptr && snapshot_.receipt,
                  .receipt = snapshot_.receipt,
                  .superseded = own.key.empty() || is_superseded()};
}

void PinKeeper::take_entry(const KeyValue& kv) {
  const Holder& own = run_.holder;
  if (kv.key == keys_.limit) {
    snapshot_.limit = kv;
  } else if (kv.key == keys_.checkpoint(own.id)) {
    snapshot_.checkpoint = kv;
  } else if (kv.key == keys_.receipt(own.id, own.pin)) {
    snapshot_.receipt = true;
  } else if (kv.key == keys_.latest_pin(own.id)) {
    snapshot_.latest_pin_ms = semaphore::latest_pin_ms(kv.value);
  } else if (kv.key == keys_.timer(own.id)) {
    snapshot_.timers.push_back(kv);
  } else if (kv.key == keys_.run(own.id)) {
    snapshot_.run = Run::decode(keys_, kv);
    snapshot_.run_revision = kv.mod_revision;
  } else if (auto holder = Holder::decode(keys_, kv); holder && holder->id == own.id) {
    if (!holder->broken) snapshot_.holder = std::move(holder);
  }
}

bool PinKeeper::is_superseded() const {
  const std::int64_t own_ms = run_.holder.pinned_ms;
  if (snapshot_.latest_pin_ms >= own_ms) return true;
  // Unpinned permits and pins of release 0.2 do not set latest_pin_ms, so check the holder too.
  const Holder* other = rival();
  return other != nullptr &&
         (other->pin.machine.empty() ? other->info.since_ms : other->pinned_ms) > own_ms;
}

// Returns the holder that has our id but a different permit, or null.
const Holder* PinKeeper::rival() const {
  const std::optional<Holder>& holder = snapshot_.holder;
  return holder && holder->pin.token != run_.holder.pin.token ? &*holder : nullptr;
}

std::string PinKeeper::why_revoked() const {
  return rival() != nullptr ? rival()->info.host + " has taken it over"
                            : "it was released, or taken over, by somebody else";
}

void PinKeeper::on_held(machine::Clocks clocks) {
  timers_.observe(snapshot_.timers, clocks.now);
  Holder& holder = snapshot_.holder.value();
  holder.timer_running = timers_.is_running(holder.timer);
  save_changes();
  update_store(clocks);
  // Let the command start without waiting for the update, because a full store would refuse it.
  if (goal() == Goal::confirm) end({});
}

void PinKeeper::save_changes() {
  const Holder& holder = snapshot_.holder.value();
  const bool changed = holder.key != run_.holder.key ||
                       holder.create_revision != run_.holder.create_revision ||
                       (snapshot_.limit && snapshot_.limit->value != run_.limit);
  run_.holder = holder;
  if (snapshot_.limit) run_.limit = snapshot_.limit->value;
  if (!changed && goal() != Goal::confirm) return;
  Save save{.record = run_.encode(), .create_revision = holder.create_revision};
  if (goal() == Goal::confirm && !checkpoint_ && snapshot_.checkpoint) {
    save.checkpoint = snapshot_.checkpoint->value;
  }
  report(std::move(save));
}

Txn PinKeeper::while_held() const {
  Txn txn;
  txn.compares = {created_at(run_.holder.key, run_.holder.create_revision),
                  modified_at(keys_.run(run_.holder.id), snapshot_.run_revision)};
  return txn;
}

Put PinKeeper::latest_pin() const {
  return {.key = keys_.latest_pin(run_.holder.id),
          .value = semaphore::encode_latest_pin(
              std::max(snapshot_.latest_pin_ms, run_.holder.pinned_ms))};
}

void PinKeeper::update_store(machine::Clocks clocks) {
  const Holder& own = run_.holder;
  const std::optional<Run>& stored = snapshot_.run;
  const std::optional<StoredLimit> limit =
      snapshot_.limit ? StoredLimit::decode(*snapshot_.limit) : std::nullopt;
  if (limit && limit->limit.failure_budget > 0 && stored) {
    const std::vector<Run> failures =
        semaphore::uncounted_failures({limit, {own}, {*stored}}, clocks.wall_ms);
    if (!failures.empty()) {
      return send(clocks.now, Request::update, semaphore::counting(keys_, *limit, failures));
    }
  }
  if (run_.result) return record(clocks.now, *run_.result);
  const bool is_ours = own.info.host == process_.host && own.info.pid == process_.pid;
  if (stored && stored->state == Run::State::running && is_ours) {
    if (goal() == Goal::keep) copy_checkpoint(clocks.now);
    return;
  }
  // This process resumes an earlier process's run, which release 0.2 may have written.
  Holder holder = own;
  holder.info = process_;
  holder.info.since_ms = own.info.since_ms;
  const bool counted = stored && stored->counted && own.is_overdue(clocks.wall_ms);
  const Run run{.counted = counted, .info = process_};
  Txn txn = while_held();
  txn.success = {Put{.key = own.key, .value = holder.encode()},
                 Put{.key = keys_.run(own.id), .value = run.encode()}, latest_pin()};
  send(clocks.now, Request::update, std::move(txn));
}

// `conclave checkpoint put` also writes to the store, so the store may briefly be newer than our
// copy. So copy only when neither side has changed for a while. A poll may see the store change
// before the host rereads its file, so wait for two polls after a change in the store.
void PinKeeper::copy_checkpoint(Instant now) {
  const std::int64_t revision = revision_of(snapshot_.checkpoint);
  if (revision != std::exchange(checkpoint_revision_, revision)) {
    copy_at_ = now + 2 * kPollInterval;
  }
  const bool copied = copied_revision_ == revision;
  if (!checkpoint_ || copied || now < copy_at_) {
    return wait(now, run_.holder.key, snapshot_.revision);
  }
  const std::string key = keys_.checkpoint(run_.holder.id);
  Txn txn = while_held();
  txn.compares.push_back(modified_at(key, revision));
  txn.success.emplace_back(Put{.key = key, .value = *checkpoint_});
  is_copying_ = true;
  send(now, Request::update, std::move(txn));
}

void PinKeeper::on_updated(std::int64_t revision) {
  if (is_copying_) copied_revision_ = revision;
}

// Recording a success only deletes keys, so that it works while the store is full.
void PinKeeper::record(Instant now, const RunResult& result) {
  const Holder& own = run_.holder;
  const std::optional<Run>& stored = snapshot_.run;
  const bool failed = stored && stored->state == Run::State::failed;
  if (!result.frees && may_be_recorded() && failed) return end({});
  Txn txn = while_held();
  if (result.is_success()) {
    txn.success = {Delete{.key = keys_.run(own.id)}, Delete{.key = keys_.checkpoint(own.id)}};
  } else {
    const Run run{.state = Run::State::failed,
                  .reason = result.failure,
                  .counted = stored && stored->counted,
                  .info = own.info};
    txn.success.emplace_back(Put{.key = keys_.run(own.id), .value = run.encode()});
    if (checkpoint_) {
      txn.success.emplace_back(Put{.key = keys_.checkpoint(own.id), .value = *checkpoint_});
    }
  }
  if (result.frees) {
    txn.success.emplace_back(Delete{.key = own.key});
    txn.success.emplace_back(Delete{.key = keys_.receipt(own.id, own.pin)});
    txn.success.emplace_back(Delete{.key = keys_.timer(own.id), .prev_kv = true});
  }
  send(now, Request::result, std::move(txn));
}

// Ends the keeper if this host has already recorded the result, which deletes the receipt. If it is
// unclear whether a failure was recorded, the failure is recorded again.
bool PinKeeper::conclude(machine::Clocks /*clocks*/) {
  if (snapshot_.receipt || !snapshot_.limit || run_.holder.key.empty()) return false;
  if (!may_be_recorded() || !run_.result || !run_.result->frees) return false;
  const bool failed = snapshot_.run && snapshot_.run->state == Run::State::failed;
  if (!run_.result->is_success() && !snapshot_.holder && !failed) return false;
  end({});
  return true;
}

// Always rewrites the limit, so that a delayed duplicate cannot restore a released permit.
void PinKeeper::reinstate(machine::Clocks clocks) {
  const Holder& own = run_.holder;
  const std::optional<KeyValue>& limit = snapshot_.limit;
  copied_revision_.reset();
  Txn txn;
  txn.compares = {modified_at(keys_.limit, revision_of(limit)),
                  semaphore::none_admitted_since(keys_, snapshot_.revision)};
  txn.success = {
      Put{.key = keys_.limit, .value = limit ? limit->value : run_.limit},
      Put{.key = own.key, .value = own.encode()}, Put{.key = keys_.receipt(own.id, own.pin)},
      Put{.key = keys_.run(own.id), .value = Run{.info = own.info}.encode()}, latest_pin()};
  // The elapsed time is unknown, and a deadline must not come early, so restart the timer.
  if (!own.timer.empty()) txn.success.emplace_back(machine::start_timer(own.timer, own.hold_for()));
  // A restored backup may contain the permit and the checkpoint of an earlier run.
  if (snapshot_.holder && snapshot_.holder->key != own.key) {
    txn.success.emplace_back(Delete{.key = snapshot_.holder->key});
  }
  if (checkpoint_) {
    txn.success.emplace_back(Put{.key = keys_.checkpoint(own.id), .value = *checkpoint_});
  } else {
    txn.success.emplace_back(Delete{.key = keys_.checkpoint(own.id)});
  }
  send(clocks.now, Request::reinstatement, std::move(txn));
}

}  // namespace conclave::runner
