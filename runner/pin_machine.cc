#include "conclave/runner/pin_machine.h"

#include <algorithm>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/runner/planted_bugs.h"
#include "conclave/semaphore/admission.h"

namespace conclave::runner {

using semaphore::Holder;
using semaphore::Run;
using semaphore::StoredLimit;
using session::Moment;

namespace {

constexpr Duration kLookEvery = std::chrono::seconds(1);

bool is_same_process(const HolderInfo& one, const HolderInfo& other) {
  return one.host == other.host && one.pid == other.pid;
}

std::int64_t revision_of(const std::optional<KeyValue>& kv) {
  return kv ? kv->mod_revision : 0;
}

}  // namespace

PinMachine::PinMachine(PinnedRun run, HolderInfo process, std::optional<std::string> checkpoint)
    : run_(std::move(run)),
      process_(std::move(process)),
      keys_(run_.name),
      checkpoint_(std::move(checkpoint)),
      maybe_recorded_(run_.result.has_value()) {}

void PinMachine::set_checkpoint(Moment moment, std::string bytes) {
  if (checkpoint_ == bytes) return;
  checkpoint_ = std::move(bytes);
  copied_revision_.reset();
  copy_at_ = moment.now + kLookEvery;
  // The answer to a copy that is under way says nothing about these bytes.
  if (asked_ == Asked::checkpoint) asked_ = Asked::update;
}

void PinMachine::finish(Moment moment, RunResult result) {
  run_.result = std::move(result);
  if (!ended_ && !pending_) look(moment.now);
}

void PinMachine::send(Instant now, Asked asked, Txn txn) {
  look_at_ = Instant::max();
  pending_ = true;
  asked_ = asked;
  actions_.emplace_back(
      machine::SendTxn{++request_, std::move(txn), now + machine::kRequestTimeout});
}

// Reads all holders only if our key is gone.
void PinMachine::look(Instant now) {
  const Holder& own = run_.holder;
  look_again_ = false;
  Txn txn;
  txn.success = {Get{.key = keys_.limit}, Get{.key = keys_.receipt(own.id, own.pin)},
                 Get{.key = keys_.run(own.id)},
                 Get{.key = keys_.checkpoint(own.id), .keys_only = told_held_ || checkpoint_}};
  const Get holders{.key = keys_.holders, .range_end = prefix_end(keys_.holders)};
  if (own.key.empty()) {
    txn.success.emplace_back(holders);
  } else {
    txn.compares.push_back(exists(own.key));
    txn.failure = txn.success;
    txn.failure.emplace_back(holders);
    txn.success.emplace_back(Get{.key = own.key});
  }
  send(now, Asked::look, std::move(txn));
}

std::optional<PinMachine::Seen> PinMachine::read(const TxnResult& answer) const {
  std::vector<const GetResult*> reads;
  for (const OpResult& result : answer.results) {
    if (const auto* read = std::get_if<GetResult>(&result)) reads.push_back(read);
  }
  if (reads.size() != 5) return std::nullopt;
  const auto first = [&reads](std::size_t index) {
    const std::vector<KeyValue>& kvs = reads[index]->kvs;
    return kvs.empty() ? std::nullopt : std::optional(kvs.front());
  };
  Seen seen{.revision = answer.revision, .limit = first(0), .checkpoint = first(3)};
  seen.receipt = first(1).has_value();
  if (const std::optional<KeyValue> run = first(2)) {
    seen.run = Run::decode(keys_, *run);
    seen.run_revision = run->mod_revision;
  }
  for (const KeyValue& kv : reads[4]->kvs) {
    std::optional<Holder> holder = Holder::decode(keys_, kv);
    if (holder && holder->id == run_.holder.id) seen.holder = std::move(holder);
  }
  return seen;
}

void PinMachine::on_txn(Moment moment, std::uint64_t request, const Result<TxnResult>& answer) {
  if (ended_ || !pending_ || request != request_) return;
  pending_ = false;
  if (!answer) {
    if (asked_ == Asked::result && answer.error().code != Errc::unavailable) maybe_recorded_ = true;
    actions_.emplace_back(PinTrouble{answer.error()});
    look_at_ = moment.now + kLookEvery / 2;
    return;
  }
  if (asked_ == Asked::look) {
    if (const std::optional<Seen> seen = read(*answer)) return decide(moment, *seen);
    actions_.emplace_back(PinTrouble{{Errc::refused, "the store's answer does not fit"}});
    look_at_ = moment.now + kLookEvery;
    return;
  }
  if (answer->succeeded) {
    if (asked_ == Asked::result) return end(PinRecorded{});
    if (asked_ == Asked::reinstatement) actions_.emplace_back(PinReinstated{});
    if (asked_ == Asked::checkpoint) copied_revision_ = answer->revision;
  }
  look(moment.now);
}

void PinMachine::decide(Moment moment, const Seen& seen) {
  const Holder& own = run_.holder;
  const bool ours = seen.holder && seen.holder->pin.token == own.pin.token;
  if (ours && seen.receipt) {
    note_held(seen, *seen.holder);
    return keep(moment, seen);
  }
  const bool foreign = seen.holder && !ours;
  const bool newer =
      foreign && std::max(seen.holder->pinned_ms, seen.holder->info.since_ms) > own.pinned_ms;
  const bool taken = (seen.receipt && !CONCLAVE_PLANTED(taken_is_forgotten)) || own.key.empty();
  if (!taken && is_recorded(seen)) return end(PinRecorded{});
  if (taken || newer || CONCLAVE_PLANTED(forgotten_is_taken)) {
    return end(PinTaken{foreign ? seen.holder->info.host + " has taken it over"
                                : "it was released, or taken over, by somebody else"});
  }
  reinstate(moment.now, seen);
}

void PinMachine::note_held(const Seen& seen, const Holder& holder) {
  const bool changed = holder.key != run_.holder.key ||
                       holder.create_revision != run_.holder.create_revision ||
                       (seen.limit && seen.limit->value != run_.limit);
  if (holder.key != run_.holder.key) watching_ = false;
  run_.holder = holder;
  if (seen.limit) run_.limit = seen.limit->value;
  if (!told_held_ || changed) {
    PinHeld held{.run = run_};
    if (!told_held_ && !checkpoint_ && seen.checkpoint) {
      held.checkpoint = checkpoint_ = seen.checkpoint->value;
      copied_revision_ = seen.checkpoint->mod_revision;
    }
    told_held_ = true;
    actions_.emplace_back(std::move(held));
  }
  if (std::exchange(watching_, true)) return;
  actions_.emplace_back(machine::StartWatch{
      {}, {.key = holder.key, .start_revision = seen.revision + 1, .no_put = true}});
}

// A request may arrive late or twice, so each one compares what it was made from.
Txn PinMachine::while_held(const Seen& seen) const {
  Txn txn;
  txn.compares = {created_at(run_.holder.key, run_.holder.create_revision),
                  modified_at(keys_.run(run_.holder.id), seen.run_revision)};
  return txn;
}

void PinMachine::keep(Moment moment, const Seen& seen) {
  const Holder& own = run_.holder;
  const std::optional<StoredLimit> limit =
      seen.limit ? StoredLimit::decode(*seen.limit) : std::nullopt;
  if (limit && limit->limit.failure_budget > 0 && seen.run && !CONCLAVE_PLANTED(finish_uncounted)) {
    const std::vector<Run> failures =
        semaphore::uncounted_failures({limit, {own}, {*seen.run}}, moment.wall_clock_ms);
    if (!failures.empty()) {
      return send(moment.now, Asked::update, semaphore::counting(keys_, *limit, failures));
    }
  }
  if (run_.result) return record(moment.now, seen, *run_.result);
  if (seen.run && seen.run->state == Run::State::running && is_same_process(own.info, process_)) {
    return copy_checkpoint(moment.now, seen);
  }
  // This process goes on with the run of an earlier one.
  Holder holder = own;
  holder.info = process_;
  holder.info.since_ms = own.info.since_ms;
  const bool counted = seen.run && seen.run->counted && own.is_overdue(moment.wall_clock_ms);
  const Run run{.counted = counted, .info = process_};
  Txn txn = while_held(seen);
  txn.success = {Put{.key = own.key, .value = holder.encode()},
                 Put{.key = keys_.run(own.id), .value = run.encode()}};
  send(moment.now, Asked::update, std::move(txn));
}

// `conclave checkpoint put` writes to the store, too, and its bytes may be newer than ours for a
// moment. So the copy waits until neither side has changed for a while.
void PinMachine::copy_checkpoint(Instant now, const Seen& seen) {
  const std::int64_t revision = revision_of(seen.checkpoint);
  if (revision != std::exchange(checkpoint_revision_, revision)) copy_at_ = now + kLookEvery;
  const bool copied = !checkpoint_ || copied_revision_ == revision ||
                      (copied_revision_ && CONCLAVE_PLANTED(checkpoint_copied_once));
  if (checkpoint_ && !copied && now >= copy_at_) {
    const std::string key = keys_.checkpoint(run_.holder.id);
    Txn txn = while_held(seen);
    txn.compares.push_back(modified_at(key, revision));
    txn.success.emplace_back(Put{.key = key, .value = *checkpoint_});
    return send(now, Asked::checkpoint, std::move(txn));
  }
  if (copied) actions_.emplace_back(PinInStep{});
  if (look_again_) return look(now);
  look_at_ = now + kLookEvery;
}

// A success only deletes, so that a full store takes it.
void PinMachine::record(Instant now, const Seen& seen, const RunResult& result) {
  const Holder& own = run_.holder;
  const bool failed = seen.run && seen.run->state == Run::State::failed;
  if (!result.frees && maybe_recorded_ && failed) return end(PinRecorded{});
  Txn txn = while_held(seen);
  if (result.is_success()) {
    txn.success = {Delete{.key = keys_.run(own.id)}, Delete{.key = keys_.checkpoint(own.id)}};
  } else {
    const Run run{.state = Run::State::failed,
                  .reason = result.failure,
                  .counted = seen.run && seen.run->counted,
                  .info = own.info};
    txn.success.emplace_back(Put{.key = keys_.run(own.id), .value = run.encode()});
    if (checkpoint_) {
      txn.success.emplace_back(Put{.key = keys_.checkpoint(own.id), .value = *checkpoint_});
    }
  }
  if (result.frees) {
    txn.success.emplace_back(Delete{.key = own.key});
    txn.success.emplace_back(Delete{.key = keys_.receipt(own.id, own.pin)});
  }
  send(now, Asked::result, std::move(txn));
}

// Whether the receipt is gone because we have deleted it. In doubt a failure is recorded again.
bool PinMachine::is_recorded(const Seen& seen) const {
  if (!maybe_recorded_ || !run_.result || !run_.result->frees || !seen.limit) return false;
  return run_.result->is_success() || seen.holder ||
         (seen.run && seen.run->state == Run::State::failed);
}

// It always writes the limit, so that a delayed copy of it cannot bring a released permit back.
void PinMachine::reinstate(Instant now, const Seen& seen) {
  const Holder& own = run_.holder;
  copied_revision_.reset();
  watching_ = false;
  Compare none_admitted{.key = keys_.holders,
                        .range_end = prefix_end(keys_.holders),
                        .target = Compare::Target::create_revision,
                        .relation = Compare::Relation::less,
                        .number = seen.revision + 1};
  Txn txn;
  txn.compares = {modified_at(keys_.limit, revision_of(seen.limit)), std::move(none_admitted)};
  txn.success = {Put{.key = keys_.limit, .value = seen.limit ? seen.limit->value : run_.limit},
                 Put{.key = own.key, .value = own.encode()},
                 Put{.key = keys_.receipt(own.id, own.pin)},
                 Put{.key = keys_.run(own.id), .value = Run{.info = own.info}.encode()}};
  // A backup may have the permit and the checkpoint of an earlier run.
  if (seen.holder && seen.holder->key != own.key) {
    txn.success.emplace_back(Delete{.key = seen.holder->key});
  }
  if (checkpoint_) {
    txn.success.emplace_back(Put{.key = keys_.checkpoint(own.id), .value = *checkpoint_});
  } else {
    txn.success.emplace_back(Delete{.key = keys_.checkpoint(own.id)});
  }
  send(now, Asked::reinstatement, std::move(txn));
}

void PinMachine::on_watch(Moment moment, const WatchNotice& notice) {
  using Kind = WatchNotice::Kind;
  if (ended_ || notice.kind == Kind::created || notice.kind == Kind::progress) return;
  // The next look, which comes within a second, starts another watch.
  if (notice.kind != Kind::events) {
    watching_ = false;
    return;
  }
  look_again_ = true;
  if (!pending_) look(moment.now);
}

void PinMachine::on_timer(Moment moment) {
  if (!ended_ && !pending_ && moment.now >= look_at_) look(moment.now);
}

void PinMachine::end(PinFact fact) {
  ended_ = true;
  look_at_ = Instant::max();
  actions_.emplace_back(machine::StopWatch{});
  actions_.emplace_back(std::move(fact));
}

std::vector<PinAction> PinMachine::take_actions() {
  return std::exchange(actions_, {});
}

}  // namespace conclave::runner
