#include "conclave/semaphore/permit_requests.h"

#include <algorithm>
#include <variant>

#include "conclave/base/bytes.h"
#include "conclave/machine/store_timer.h"
#include "conclave/semaphore/planted_bugs.h"
#include "conclave/session/turn/claim_machine.h"

namespace conclave::semaphore {
namespace {

using session::malformed_answer;

Get read_prefix(const std::string& prefix) {
  return {.key = prefix, .range_end = prefix_end(prefix)};
}

Compare no_key_in(const std::string& first, const std::string& prefix) {
  return {
      .key = first, .range_end = prefix_end(prefix), .target = Compare::Target::create_revision};
}

std::int64_t created(const GetResult& own) {
  return own.kvs.empty() ? 0 : own.kvs.front().create_revision;
}

}  // namespace

PermitRequests::PermitRequests(const PermitConfig& config) : config_(config) {
  const std::string own = "+" + hex(config.nonce);
  run_id_ = demand_.id.empty() ? own : demand_.id;
  holder_key_ = keys_.zone_holders(demand_.zone) + encode_part(demand_.id) + own;
  if (!demand_.pin.machine.empty()) receipt_key_ = keys_.receipt(demand_.id, demand_.pin);
  PermitTerms& terms = *config.terms;
  terms.demand = demand_;
  terms.ticket_end = "-" + hex(config.nonce);
  terms.run_key = keys_.run(run_id_);
  if (!demand_.id.empty()) terms.checkpoint_key = keys_.checkpoint(demand_.id);
}

void PermitRequests::draw_ticket(std::int64_t revision) {
  const std::string own = ticket(revision, config_.nonce);
  gate_key_ = keys_.gate + own;
  if (!demand_.zone.empty()) zone_key_ = keys_.queue(demand_.zone) + own;
  config_.terms->ticket_revision = revision;
}

void PermitRequests::add_nobody_waits(std::vector<Compare>& compares) const {
  compares.push_back(no_key_in(keys_.gate, keys_.gate));
  if (demand_.zone.empty()) return;
  compares.push_back(no_key_in(keys_.queue(demand_.zone), keys_.queue(demand_.zone)));
}

Compare PermitRequests::no_older_waiter(Level level) const {
  return no_key_in(waiter_key(level) + '\0',
                   level == Level::gate ? keys_.gate : keys_.queue(demand_.zone));
}

// The success branch runs if the contender is first, and the failure branch if somebody is ahead.
Txn PermitRequests::read_state(Level level) const {
  Txn txn{.success = {Get{.key = keys_.limit}, Get{.key = holder_key_}}};
  if (level == Level::outside) {
    add_nobody_waits(txn.compares);
    txn.failure = txn.success;
  } else {
    const Compare& first = txn.compares.emplace_back(no_older_waiter(level));
    txn.success.emplace_back(Get{.key = gate_key_});
    if (!zone_key_.empty()) txn.success.emplace_back(Get{.key = zone_key_});
    txn.failure = txn.success;
    txn.failure.emplace_back(Get{.key = first.key, .range_end = first.range_end, .limit = 1});
  }
  const bool in_zone = level == Level::zone;
  const Get timers_and_runs{.key = keys_.timers, .range_end = prefix_end(keys_.runs)};
  txn.success.emplace_back(read_prefix(in_zone ? keys_.zone_holders(demand_.zone) : keys_.holders));
  txn.success.emplace_back(in_zone && !runs_in_zone_ ? read_prefix(keys_.timers) : timers_and_runs);
  const bool is_pinned = !receipt_key_.empty();
  if (is_pinned) txn.success.emplace_back(Get{.key = keys_.latest_pin(demand_.id)});
  if (!config_.only_if_free && (level != Level::outside || demand_.id.empty())) return txn;
  txn.failure.emplace_back(read_prefix(keys_.holders));
  if (config_.only_if_free) {
    txn.failure.emplace_back(timers_and_runs);
    txn.failure.emplace_back(read_prefix(keys_.gate));
    if (!demand_.zone.empty()) txn.failure.emplace_back(read_prefix(keys_.queue(demand_.zone)));
  } else {
    txn.failure.emplace_back(Get{.key = keys_.run(run_id_)});
    txn.failure.emplace_back(Get{.key = keys_.timer(demand_.id)});
  }
  if (is_pinned) txn.failure.emplace_back(Get{.key = keys_.latest_pin(demand_.id)});
  return txn;
}

Result<Reading> PermitRequests::read(Request::Kind kind, Level level,
                                     const TxnResult& response) const {
  const TxnResult* state = &response;
  // A write reads the state in a nested transaction, which is its last operation.
  if (kind != Request::Kind::read) {
    state = response.results.empty() ? nullptr : std::get_if<TxnResult>(&response.results.back());
  }
  if (state == nullptr) return malformed_answer();
  auto next = [state, index = std::size_t{0}]() mutable {
    return index < state->results.size() ? std::get_if<GetResult>(&state->results[index++])
                                         : nullptr;
  };
  Reading reading;
  reading.level = level;
  reading.revision = response.revision;  // nested responses carry no revision
  reading.first = state->succeeded;
  const GetResult* limit = next();
  const GetResult* holder = next();
  if (limit == nullptr || holder == nullptr) return malformed_answer();
  if (!limit->kvs.empty()) {
    reading.limit = StoredLimit::decode(limit->kvs.front());
    if (!reading.limit) {
      return Error{Errc::refused,
                   "cannot read the limit of " + demand_.name + " in " + keys_.limit};
    }
  }
  if (!holder->kvs.empty()) reading.own_holder = Holder::decode(keys_, holder->kvs.front());
  if (level != Level::outside) {
    const GetResult* gate = next();
    const GetResult* zone = zone_key_.empty() ? nullptr : next();
    if (gate == nullptr || (zone == nullptr && !zone_key_.empty())) return malformed_answer();
    reading.own_gate = created(*gate);
    if (zone != nullptr) reading.own_zone = created(*zone);
    if (!reading.first) {
      const GetResult* older = next();
      if (older == nullptr || older->kvs.empty()) return malformed_answer();
      reading.older = older->kvs.front().key;
      reading.older_lease = older->kvs.front().lease;
      reading.older_count = older->count;
    }
  }
  while (const GetResult* rest = next()) {
    for (const KeyValue& kv : rest->kvs) note_key(kv, reading);
  }
  if (!reading.limit) reading.limit = transient_limit_of(reading.holders);
  return reading;
}

void PermitRequests::note_key(const KeyValue& kv, Reading& reading) const {
  if (auto holder = Holder::decode(keys_, kv)) return reading.holders.push_back(*std::move(holder));
  if (auto run = Run::decode(keys_, kv)) return reading.runs.push_back(*std::move(run));
  if (kv.key.starts_with(keys_.timers)) return reading.timers.push_back(kv);
  if (kv.key == keys_.latest_pin(demand_.id)) reading.latest_pin_ms = latest_pin_ms(kv.value);
  const bool at_gate = kv.key.starts_with(keys_.gate);
  if (!at_gate && !kv.key.starts_with(keys_.queue(demand_.zone))) return;
  if (reading.level != Level::outside && kv.key <= (at_gate ? gate_key_ : zone_key_)) return;
  Holder& waiter = reading.ahead[kv.key.substr(kv.key.rfind('/') + 1)];
  waiter.weight = weight_of(kv.value);
  if (!at_gate) waiter.zone = demand_.zone;
}

const Run* PermitRequests::own_run(const Reading& seen) const {
  const auto run = std::ranges::find(seen.runs, run_id_, &Run::id);
  return run == seen.runs.end() ? nullptr : &*run;
}

// Appends a read of the state to both branches. Only a successful admission needs no such read.
Request PermitRequests::or_look(Request::Kind kind, Level level, Txn txn) const {
  txn.failure.emplace_back(read_state(level));
  if (kind != Request::Kind::admission) txn.success.push_back(txn.failure.back());
  return {kind, level, std::move(txn)};
}

Put PermitRequests::put_waiter(Level level) const {
  const Holder waiter{.weight = demand_.weight, .info = demand_.info, .pin = demand_.pin};
  return {.key = waiter_key(level), .value = waiter.encode(), .lease = config_.lease};
}

Request PermitRequests::enter() const {
  const Level level = demand_.zone.empty() ? Level::gate : Level::zone;
  Txn txn{.compares = {absent(gate_key_)}, .success = {put_waiter(level)}};
  if (!zone_key_.empty()) txn.compares.push_back(absent(zone_key_));
  if (!CONCLAVE_PLANTED(enter_beside_own_permit)) txn.compares.push_back(absent(holder_key_));
  return or_look(Request::Kind::entry, level, std::move(txn));
}

Request PermitRequests::go_to_gate(const Reading& seen) const {
  Txn txn{
      .compares = {created_at(zone_key_, seen.own_zone), absent(gate_key_), absent(holder_key_)},
      .success = {put_waiter(Level::gate)}};
  return or_look(Request::Kind::gate, Level::gate, std::move(txn));
}

Request PermitRequests::leave_gate(const Reading& seen) const {
  Txn txn{.compares = {created_at(gate_key_, seen.own_gate)},
          .success = {Delete{.key = gate_key_}}};
  return or_look(Request::Kind::other_write, Level::zone, std::move(txn));
}

void PermitRequests::add_pin_and_timer(std::vector<Op>& writes, const Holder& own,
                                       bool starts_timer) const {
  if (!receipt_key_.empty()) {
    writes.emplace_back(Put{.key = receipt_key_});
    writes.emplace_back(
        Put{.key = keys_.latest_pin(demand_.id), .value = encode_latest_pin(own.pinned_ms)});
  }
  if (starts_timer && !own.timer.empty()) {
    writes.emplace_back(machine::start_timer(own.timer, own.hold_for()));
  }
}

Request PermitRequests::admit(const Reading& seen, const StoredLimit& limit,
                              const PermitTerms& terms) const {
  // A delayed admission must not overwrite a run that another process has since left unfinished.
  const Run* run = own_run(seen);
  Txn txn{.compares = {modified_at(terms.run_key, run == nullptr ? 0 : run->mod_revision)}};
  if (!CONCLAVE_PLANTED(overlook_new_limit)) {
    txn.compares.push_back(modified_at(keys_.limit, seen.limit ? seen.limit->mod_revision : 0));
  }
  if (!CONCLAVE_PLANTED(overlook_newer_holders)) {
    txn.compares.push_back(none_admitted_since(keys_, seen.revision));
  }
  txn.success.emplace_back(Put{.key = holder_key_,
                               .value = terms.own.encode(),
                               .lease = demand_.durable ? 0 : config_.lease});
  add_pin_and_timer(txn.success, terms.own, /*starts_timer=*/true);
  if (limit.mod_revision == 0 && !demand_.transient) {
    txn.success.emplace_back(Put{.key = keys_.limit, .value = limit.encode()});
  }
  if (terms.has_run) {
    txn.success.emplace_back(
        Put{.key = terms.run_key, .value = Run{.info = demand_.info}.encode()});
  } else if (run != nullptr && !terms.checkpoint_key.empty()) {
    // Release 0.5 stores runs for a transient semaphore too. Delete such a run, and move its
    // checkpoint to our lease, so that neither outlives this holder.
    const Put move{.key = terms.checkpoint_key, .lease = config_.lease, .ignore_value = true};
    txn.success.emplace_back(Delete{.key = terms.run_key});
    txn.success.emplace_back(Txn{.compares = {exists(move.key)}, .success = {move}});
  } else if (!terms.checkpoint_key.empty()) {
    // An earlier holder whose key was deleted might not have removed its checkpoint yet.
    txn.success.emplace_back(Delete{.key = terms.checkpoint_key});
  }
  if (seen.level == Level::outside) {
    add_nobody_waits(txn.compares);
  } else {
    // Compare the create revision, because a delayed request may have created the key again.
    txn.compares.push_back(created_at(gate_key_, seen.own_gate));
    txn.success.emplace_back(Delete{.key = gate_key_});
    if (!zone_key_.empty()) txn.success.emplace_back(Delete{.key = zone_key_});
  }
  return or_look(Request::Kind::admission, seen.level, std::move(txn));
}

Txn PermitRequests::delete_own_checkpoint() const {
  const std::string& key = config_.terms->checkpoint_key;
  const std::string holders_of_id = holder_key_.substr(0, holder_key_.rfind('+') + 1);
  return {.compares = {{.key = key, .target = Compare::Target::lease, .number = config_.lease},
                       no_key_in(holders_of_id, holders_of_id)},
          .success = {Delete{.key = key}}};
}

Request PermitRequests::take_over(const Holder& earlier, Run run, const Holder& own) const {
  run.info = demand_.info;
  // Rewrite the run because its deadline may have moved. A contender that is about to count it as
  // overdue then fails its compare.
  Txn txn{.compares = {created_at(earlier.key, earlier.create_revision),
                       modified_at(keys_.run(run_id_), run.mod_revision)},
          .success = {Delete{.key = earlier.key}, Put{.key = holder_key_, .value = own.encode()},
                      Put{.key = keys_.run(run_id_), .value = run.encode()}}};
  // Only a deadline of another length starts the timer again.
  add_pin_and_timer(txn.success, own, own.deadline_ms != earlier.deadline_ms);
  return or_look(Request::Kind::admission, Level::outside, std::move(txn));
}

Request PermitRequests::count(const Reading& seen, const StoredLimit& limit,
                              const std::vector<Run>& failed) const {
  Txn txn = counting(keys_, limit, failed);
  const std::int64_t own = seen.level == Level::gate ? seen.own_gate : seen.own_zone;
  txn.compares.push_back(created_at(waiter_key(seen.level), own));
  return or_look(Request::Kind::other_write, seen.level, std::move(txn));
}

}  // namespace conclave::semaphore
