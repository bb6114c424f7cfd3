#include "conclave/semaphore/permit_requests.h"

#include <algorithm>
#include <utility>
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

Compare no_key_in(const std::string& first, const std::string& end) {
  return {.key = first, .range_end = end, .target = Compare::Target::create_revision};
}

Compare empty(const std::string& prefix) {
  return no_key_in(prefix, prefix_end(prefix));
}

// The answers of a branch, one after the other.
class Answers {
 public:
  explicit Answers(const TxnResult& answer) : answer_(answer) {}

  // nullptr: there is none, or another kind of answer.
  const GetResult* next() {
    if (next_ >= answer_.results.size()) return nullptr;
    return std::get_if<GetResult>(&answer_.results[next_++]);
  }

 private:
  const TxnResult& answer_;
  std::size_t next_ = 0;
};

std::int64_t created(const GetResult& own) {
  return own.kvs.empty() ? 0 : own.kvs.front().create_revision;
}

}  // namespace

PermitRequests::PermitRequests(Demand demand, LeaseId lease, std::uint64_t nonce, bool is_try)
    : demand_(std::move(demand)),
      lease_(lease),
      nonce_(nonce),
      is_try_(is_try),
      keys_(demand_.name) {
  const std::string own = "+" + hex(nonce);
  run_id_ = demand_.id.empty() ? own : demand_.id;
  holder_key_ = keys_.zone_holders(demand_.zone) + encode_part(demand_.id) + own;
  if (!demand_.pin.machine.empty()) receipt_key_ = keys_.receipt(demand_.id, demand_.pin);
}

void PermitRequests::draw_ticket(std::int64_t revision) {
  const std::string own = ticket(revision, nonce_);
  gate_key_ = keys_.gate + own;
  if (!demand_.zone.empty()) zone_key_ = keys_.queue(demand_.zone) + own;
}

Txn PermitRequests::look(Level level) const {
  const std::vector<Op> own{Get{.key = keys_.limit}, Get{.key = holder_key_}};
  Txn txn;
  txn.success = own;
  txn.failure = own;
  const Get timers_and_runs{.key = keys_.timers, .range_end = prefix_end(keys_.runs)};
  const auto read_latest_pin = [this](std::vector<Op>& branch) {
    if (!receipt_key_.empty()) branch.emplace_back(Get{.key = keys_.latest_pin(demand_.id)});
  };
  const auto read_for_try = [&] {
    txn.failure.emplace_back(read_prefix(keys_.holders));
    txn.failure.emplace_back(timers_and_runs);
    txn.failure.emplace_back(read_prefix(keys_.gate));
    if (!demand_.zone.empty()) txn.failure.emplace_back(read_prefix(keys_.queue(demand_.zone)));
    read_latest_pin(txn.failure);
  };
  if (level == Level::outside) {
    txn.compares.push_back(empty(keys_.gate));
    if (!demand_.zone.empty()) txn.compares.push_back(empty(keys_.queue(demand_.zone)));
    txn.success.emplace_back(read_prefix(keys_.holders));
    txn.success.emplace_back(timers_and_runs);
    read_latest_pin(txn.success);
    if (is_try_) {
      read_for_try();
    } else if (!demand_.id.empty()) {
      txn.failure.emplace_back(read_prefix(keys_.holders));
      txn.failure.emplace_back(Get{.key = keys_.run(run_id_)});
      txn.failure.emplace_back(Get{.key = keys_.timer(demand_.id)});
      read_latest_pin(txn.failure);
    }
    return txn;
  }
  const bool at_gate = level == Level::gate;
  const std::string queue = at_gate ? keys_.gate : keys_.queue(demand_.zone);
  Get older;
  older.key = (at_gate ? gate_key_ : zone_key_) + '\0';
  older.range_end = prefix_end(queue);
  older.limit = 1;
  for (std::vector<Op>* branch : {&txn.success, &txn.failure}) {
    branch->emplace_back(Get{.key = gate_key_});
    if (!zone_key_.empty()) branch->emplace_back(Get{.key = zone_key_});
  }
  txn.compares.push_back(no_key_in(older.key, older.range_end));
  txn.failure.emplace_back(std::move(older));
  if (is_try_) read_for_try();
  txn.success.emplace_back(read_prefix(at_gate ? keys_.holders : keys_.zone_holders(demand_.zone)));
  txn.success.emplace_back(at_gate || runs_in_zone_ ? timers_and_runs : read_prefix(keys_.timers));
  read_latest_pin(txn.success);
  return txn;
}

Result<Reading> PermitRequests::read(Level level, const TxnResult& answer,
                                     std::int64_t revision) const {
  Answers answers(answer);
  Reading reading;
  reading.revision = revision;
  reading.first = answer.succeeded;
  const GetResult* limit = answers.next();
  const GetResult* holder = answers.next();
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
    const GetResult* gate = answers.next();
    const GetResult* zone = zone_key_.empty() ? nullptr : answers.next();
    if (gate == nullptr || (zone == nullptr && !zone_key_.empty())) return malformed_answer();
    reading.own_gate = created(*gate);
    if (zone != nullptr) reading.own_zone = created(*zone);
    if (!reading.first) {
      const GetResult* older = answers.next();
      if (older == nullptr || older->kvs.empty()) return malformed_answer();
      reading.older = older->kvs.front().key;
      reading.older_lease = older->kvs.front().lease;
      reading.older_count = older->count;
    }
  }
  while (const GetResult* rest = answers.next()) {
    for (const KeyValue& kv : rest->kvs) {
      if (auto one = Holder::decode(keys_, kv)) {
        reading.holders.push_back(*std::move(one));
      } else if (auto run = Run::decode(keys_, kv)) {
        reading.runs.push_back(*std::move(run));
      } else if (kv.key.starts_with(keys_.timers)) {
        reading.timers.push_back(kv);
      } else if (kv.key == keys_.latest_pin(demand_.id)) {
        reading.latest_pin_ms = latest_pin_ms(kv.value);
      } else {
        note_waiter(level, kv, reading);
      }
    }
  }
  if (!reading.limit) reading.limit = transient_limit_of(reading.holders);
  return reading;
}

void PermitRequests::note_waiter(Level level, const KeyValue& kv, Reading& reading) const {
  const bool at_gate = kv.key.starts_with(keys_.gate);
  if (!at_gate && !kv.key.starts_with(keys_.queue(demand_.zone))) return;
  if (level != Level::outside && kv.key <= (at_gate ? gate_key_ : zone_key_)) return;
  Holder& waiter = reading.ahead[kv.key.substr(kv.key.rfind('/') + 1)];
  waiter.weight = weight_of(kv.value);
  if (!at_gate) waiter.zone = demand_.zone;
}

Txn PermitRequests::or_look(Level level, std::vector<Compare> compares,
                            std::vector<Op> success) const {
  Txn txn;
  txn.compares = std::move(compares);
  txn.success = std::move(success);
  txn.failure.emplace_back(look(level));
  return txn;
}

// The value of a waiter's key.
std::string PermitRequests::waiting() const {
  return Holder{.weight = demand_.weight, .info = demand_.info, .pin = demand_.pin}.encode();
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

std::vector<Op> PermitRequests::admission(const StoredLimit& limit, const Holder& own) const {
  std::vector<Op> writes{
      Put{.key = holder_key_, .value = own.encode(), .lease = demand_.durable ? 0 : lease_}};
  add_pin_and_timer(writes, own, /*starts_timer=*/true);
  if (limit.mod_revision == 0 && !demand_.transient) {
    writes.emplace_back(Put{.key = keys_.limit, .value = limit.encode()});
  }
  if (!demand_.id.empty() || limit.limit.failure_budget > 0) {
    writes.emplace_back(
        Put{.key = keys_.run(run_id_), .value = Run{.info = demand_.info}.encode()});
  }
  return writes;
}

// The compares that every admission needs: the limit, the holders and the own run are still as they
// were read. Another process may have left that run unfinished before a delayed admission arrives.
std::vector<Compare> PermitRequests::as_read(const Reading& seen) const {
  const auto run = std::ranges::find(seen.runs, run_id_, &Run::id);
  std::vector<Compare> compares{
      modified_at(keys_.run(run_id_), run == seen.runs.end() ? 0 : run->mod_revision)};
  if (!CONCLAVE_PLANTED(overlook_new_limit)) {
    compares.push_back(modified_at(keys_.limit, seen.limit ? seen.limit->mod_revision : 0));
  }
  if (!CONCLAVE_PLANTED(overlook_newer_holders)) {
    compares.push_back(none_admitted_since(keys_, seen.revision));
  }
  return compares;
}

Txn PermitRequests::admit_at_once(const Reading& seen, const StoredLimit& limit,
                                  const Holder& own) const {
  std::vector<Compare> compares = as_read(seen);
  compares.push_back(empty(keys_.gate));
  if (!demand_.zone.empty()) compares.push_back(empty(keys_.queue(demand_.zone)));
  return or_look(Level::outside, std::move(compares), admission(limit, own));
}

Txn PermitRequests::enter() const {
  const std::string& key = zone_key_.empty() ? gate_key_ : zone_key_;
  std::vector<Compare> compares{absent(gate_key_)};
  if (!zone_key_.empty()) compares.push_back(absent(zone_key_));
  if (!CONCLAVE_PLANTED(enter_beside_own_permit)) compares.push_back(absent(holder_key_));
  return or_look(entry_level(), std::move(compares),
                 {Put{.key = key, .value = waiting(), .lease = lease_}, look(entry_level())});
}

Txn PermitRequests::go_to_gate(const Reading& seen) const {
  return or_look(Level::gate,
                 {created_at(zone_key_, seen.own_zone), absent(gate_key_), absent(holder_key_)},
                 {Put{.key = gate_key_, .value = waiting(), .lease = lease_}, look(Level::gate)});
}

Txn PermitRequests::leave_gate(const Reading& seen) const {
  return or_look(Level::zone, {created_at(gate_key_, seen.own_gate)},
                 {Delete{.key = gate_key_}, look(Level::zone)});
}

Txn PermitRequests::admit(const Reading& seen, const StoredLimit& limit, const Holder& own) const {
  std::vector<Compare> compares = as_read(seen);
  // Compare the revision and not only the existence: a delayed request may have created the key
  // again.
  compares.push_back(created_at(gate_key_, seen.own_gate));
  std::vector<Op> writes = admission(limit, own);
  writes.emplace_back(Delete{.key = gate_key_});
  if (!zone_key_.empty()) writes.emplace_back(Delete{.key = zone_key_});
  return or_look(Level::gate, std::move(compares), std::move(writes));
}

Txn PermitRequests::admit_after(const std::vector<std::string>& left, const Reading& seen,
                                const StoredLimit& limit, const Holder& own) const {
  Txn txn = admit(seen, limit, own);
  for (const std::string& key : left) txn.compares.push_back(absent(key));
  txn.compares.push_back(no_key_in(gate_key_ + '\0', prefix_end(keys_.gate)));
  return txn;
}

Txn PermitRequests::take_over(const Holder& earlier, Run run, const Holder& own) const {
  run.info = demand_.info;
  // Rewrite the run because its deadline may have moved. A contender that is about to count it as
  // overdue then fails its compare.
  std::vector<Op> writes{Delete{.key = earlier.key}, Put{.key = holder_key_, .value = own.encode()},
                         Put{.key = keys_.run(run_id_), .value = run.encode()}};
  // Only a deadline of another length starts the timer again.
  add_pin_and_timer(writes, own, own.deadline_ms != earlier.deadline_ms);
  return or_look(Level::outside,
                 {created_at(earlier.key, earlier.create_revision),
                  modified_at(keys_.run(run_id_), run.mod_revision)},
                 std::move(writes));
}

Txn PermitRequests::count(Level level, const Reading& seen, const StoredLimit& limit,
                          const std::vector<Run>& failures) const {
  Txn txn = counting(keys_, limit, failures);
  txn.compares.push_back(level == Level::gate ? created_at(gate_key_, seen.own_gate)
                                              : created_at(zone_key_, seen.own_zone));
  txn.success.emplace_back(look(level));
  return or_look(level, std::move(txn.compares), std::move(txn.success));
}

Txn PermitRequests::look_at_holder() const {
  Txn txn;
  txn.success.emplace_back(Get{.key = holder_key_});
  return txn;
}

}  // namespace conclave::semaphore
