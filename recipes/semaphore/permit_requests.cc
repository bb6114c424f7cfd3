#include "conclave/semaphore/permit_requests.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <variant>

#include "conclave/base/bytes.h"
#include "conclave/machine/store_timer.h"
#include "conclave/session/turn/claim_machine.h"
#include "conclave/store/reads.h"

namespace conclave::semaphore {
namespace {

using session::malformed_answer;

// Tickets that were drawn within so many revisions of each other count as near.
constexpr std::int64_t kNearRevisions = 512;

// With a table, the second read counts the holders. The one that it returns may carry the limit.
void add_holder_reads(std::vector<Op>& reads, const Request& request, const std::string& prefix) {
  Get holders = read_prefix(prefix);
  if (request.known_holders) {
    Get written = holders;
    written.min_mod_revision = request.known_revision + 1;
    reads.emplace_back(std::move(written));
    holders.limit = 1;
  }
  reads.emplace_back(std::move(holders));
}

Compare no_key_in(const std::string& first, const std::string& prefix) {
  return none_created_since(first, prefix_end(prefix), 0);
}

std::int64_t created(const GetResult& own) {
  return own.kvs.empty() ? 0 : own.kvs.front().create_revision;
}

void note_older(const GetResult& older, Reading& reading) {
  reading.older = older.kvs.front().key;
  reading.older_lease = older.kvs.front().lease;
  reading.older_count = older.count;
}

}  // namespace

PermitRequests::PermitRequests(const PermitConfig& config) : config_(config) {
  run_id_ = demand_.id.empty() ? "+" + hex(config.nonce) : demand_.id;
  holder_key_ = keys_.holder(demand_.zone, demand_.id, hex(config.nonce));
  if (!demand_.zone.empty()) zone_holders_ = keys_.zone_holders(demand_.zone);
  if (!demand_.pin.machine.empty()) receipt_key_ = keys_.receipt(demand_.id, demand_.pin);
  PermitTerms& terms = *config.terms;
  terms.demand = demand_;
  terms.ticket_end = "-" + hex(config.nonce);
  terms.run_key = keys_.run(run_id_);
  if (!demand_.id.empty()) terms.checkpoint_key = keys_.checkpoint(demand_.id);
}

void PermitRequests::draw_ticket(std::int64_t revision, const StoredLimit& limit) {
  const std::string own = ticket(revision, config_.nonce);
  gate_key_ = keys_.gate + own;
  if (!demand_.zone.empty()) zone_key_ = keys_.queue(demand_.zone) + own;
  config_.terms->ticket_revision = revision;
  // Another waiter stores no limit and counts no failures for us. A new pin needs its own read.
  const bool is_stored = limit.mod_revision != 0;
  const std::int64_t total = limit.limit.total_weight();
  const bool is_admissible = config_.cache && total > 1 && limit.limit.failure_budget == 0 &&
                             (is_stored || demand_.transient) && receipt_key_.empty();
  most_behind_ =
      is_admissible ? std::min<std::int64_t>(total - demand_.weight, kLargestBatch - 1) : -1;
  unstored_limit_ = is_admissible && !is_stored ? limit.encode() : "";
  // The store sorts all zones' queues for that read. After a long wait, they are probably long.
  const bool reads_zones = !demand_.zone.empty() && limit.limit.zone_weight() != 1;
  reads_zones_until_ = reads_zones ? revision + 4 * kNearRevisions : 0;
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

Request PermitRequests::new_request(Request::Kind kind, Level level) const {
  Request request{.kind = kind, .level = level, .is_survey = is_surveying_};
  if (request.is_survey) return request;
  // A contender with an id has to see the other holders' ids, which the table does not have.
  if (config_.cache && config_.cache->holders && demand_.id.empty() && level != Level::zone) {
    request.known_holders = config_.cache->holders;
    request.known_revision = request.known_holders->revision();
  }
  return request;
}

Request PermitRequests::look(Level level) const {
  Request request = new_request(Request::Kind::read, level);
  request.txn = read_state(request);
  return request;
}

Request PermitRequests::look_at_limit() const {
  Request request{.is_brief = true};
  request.txn.success.emplace_back(Get{.key = keys_.limit});
  // Under a stored limit, an id that has no run has no holder to wait for or to take over from.
  if (!demand_.id.empty()) request.txn.compares = {exists(keys_.limit), absent(keys_.run(run_id_))};
  return request;
}

// The success branch runs if the contender is first, and the failure branch if somebody is ahead.
Txn PermitRequests::read_state(const Request& request) const {
  const Level level = request.level;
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
  const bool is_pinned = !receipt_key_.empty();
  const Get timers_and_runs{.key = keys_.timers, .range_end = prefix_end(keys_.runs)};
  const bool in_zone = level == Level::zone;
  add_holder_reads(txn.success, request, in_zone ? zone_holders_ : keys_.holders);
  if (!request.known_holders) {
    txn.success.emplace_back(in_zone && !runs_in_zone_ ? read_prefix(keys_.timers)
                                                       : timers_and_runs);
  }
  if (is_pinned) txn.success.emplace_back(Get{.key = keys_.latest_pin(demand_.id)});
  if (level == Level::gate && most_behind_ > 0) {
    txn.success.emplace_back(read_behind());
    if (config_.cache->revision < reads_zones_until_) {
      txn.success.emplace_back(Get{.key = keys_.zones,
                                   .range_end = prefix_end(keys_.zones),
                                   .limit = most_behind_ + 1,
                                   .sort_order = SortOrder::ascending,
                                   .sort_target = SortTarget::create_revision});
    }
  }
  if (!reads_holders_if_behind(request)) return txn;
  add_holder_reads(txn.failure, request, keys_.holders);
  if (config_.only_if_free || request.is_survey) {
    if (!request.known_holders) txn.failure.emplace_back(timers_and_runs);
    Get older = read_prefix(keys_.gate);
    if (level != Level::outside) older.key = gate_key_;
    txn.failure.emplace_back(std::move(older));
    if (!demand_.zone.empty()) txn.failure.emplace_back(read_prefix(keys_.queue(demand_.zone)));
    if (request.is_survey && most_behind_ > 0) txn.failure.emplace_back(read_behind());
  } else {
    txn.failure.emplace_back(Get{.key = keys_.run(run_id_)});
    txn.failure.emplace_back(Get{.key = keys_.timer(demand_.id)});
  }
  if (is_pinned) txn.failure.emplace_back(Get{.key = keys_.latest_pin(demand_.id)});
  return txn;
}

bool PermitRequests::reads_holders_if_behind(const Request& request) const {
  return config_.only_if_free || request.is_survey ||
         (request.level == Level::outside && !demand_.id.empty());
}

// A store sorts a whole range before it applies the limit. So the range covers only the tickets
// that were drawn soon after ours, however long the queue is.
Get PermitRequests::read_behind() const {
  return {.key = keys_.gate + ticket(config_.terms->ticket_revision + kNearRevisions, 0),
          .range_end = gate_key_,
          .limit = most_behind_,
          .sort_order = SortOrder::descending};
}

Result<Reading> PermitRequests::read(const Request& request, const TxnResult& response) const {
  if (request.is_brief) return read_brief(request, response);
  const Level level = request.level;
  const TxnResult* state = &response;
  // A write reads the state in a nested transaction, which is its last operation.
  if (request.kind != Request::Kind::read) {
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
  if (Result<void> good = note_limit(*limit, reading); !good) return good.error();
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
      note_older(*older, reading);
    }
  }
  if (reading.first || reads_holders_if_behind(request)) {
    const GetResult* written = next();
    const GetResult* all = request.known_holders ? next() : written;
    if (all == nullptr) return malformed_answer();
    note_holders(request, *written, *all, reading);
  }
  while (const GetResult* rest = next()) {
    for (const KeyValue& kv : rest->kvs) note_key(kv, reading);
  }
  return reading;
}

Result<Reading> PermitRequests::read_brief(const Request& request,
                                           const TxnResult& response) const {
  const GetResult* read =
      response.results.empty() ? nullptr : std::get_if<GetResult>(&response.results.back());
  if (read == nullptr) return malformed_answer();
  Reading reading;
  reading.level = request.level;
  reading.revision = response.revision;
  if (request.kind == Request::Kind::entry) {
    (request.level == Level::gate ? reading.own_gate : reading.own_zone) = response.revision;
    if (!read->kvs.empty()) note_older(*read, reading);
  } else if (Result<void> good = note_limit(*read, reading); !good) {
    return good.error();
  }
  return reading;
}

Result<void> PermitRequests::note_limit(const GetResult& read, Reading& reading) const {
  if (read.kvs.empty()) return {};
  reading.limit = StoredLimit::decode(read.kvs.front());
  if (reading.limit) return {};
  return Error{Errc::refused, "cannot read the limit of " + demand_.name + " in " + keys_.limit};
}

bool PermitRequests::needs_details(const Reading& reading) const {
  if (!demand_.id.empty()) return true;
  if (reading.limit) return reading.limit->limit.failure_budget > 0;
  return demand_.limit && demand_.limit->failure_budget > 0;
}

// `written` and `all` are the results of add_holder_reads(). They are one result if all were read.
void PermitRequests::note_holders(const Request& request, const GetResult& written,
                                  const GetResult& all, Reading& reading) const {
  for (auto kv = all.kvs.begin(); !reading.limit && kv != all.kvs.end(); ++kv) {
    if (auto holder = Holder::decode(keys_, *kv)) reading.limit = transient_limit_of({*holder});
  }
  for (auto kv = all.kvs.begin(); request.is_survey && kv != all.kvs.end(); ++kv) {
    reading.latest_admission = std::max(reading.latest_admission, kv->create_revision);
  }
  if (!request.known_holders) {
    reading.table = std::make_shared<HolderTable>(keys_, reading.revision, all.kvs);
    for (auto kv = all.kvs.begin(); needs_details(reading) && kv != all.kvs.end(); ++kv) {
      if (auto holder = Holder::decode(keys_, *kv)) reading.holders.push_back(*std::move(holder));
    }
  } else if (reading.revision < request.known_revision || !reading.limit ||
             needs_details(reading)) {
    // The store was restored, or the table lacks something that this contender needs.
    reading.accuracy = Reading::Accuracy::unusable;
    return;
  } else {
    reading.table = request.known_holders;
    // Another contender of the session may have advanced the table beyond this response.
    const bool is_newer = reading.revision >= reading.table->revision();
    if (is_newer) reading.table->advance(reading.revision, written.kvs);
    if (is_newer && reading.table->size() < all.count) {
      // Only a restore can bring holders that the table has missed.
      reading.accuracy = Reading::Accuracy::unusable;
      return;
    }
    // The table has every holder, so it has no others if the counts are equal.
    const bool is_exact = is_newer && reading.table->size() == all.count;
    if (!is_exact) reading.accuracy = Reading::Accuracy::too_high;
  }
  reading.holder_count = all.count;
  reading.usage = reading.table->usage(zone_holders_);
}

void PermitRequests::note_key(const KeyValue& kv, Reading& reading) const {
  if (kv.key.starts_with(keys_.runs)) {
    if (!needs_details(reading)) return;
    if (auto run = Run::decode(keys_, kv)) reading.runs.push_back(*std::move(run));
    return;
  }
  if (kv.key.starts_with(keys_.timers)) return reading.timers.push_back(kv);
  const bool at_gate = kv.key.starts_with(keys_.gate);
  const bool is_behind = reading.first || (reading.level == Level::gate && kv.key < gate_key_);
  if (at_gate && is_behind) return reading.behind.push_back(kv);
  if (reading.first && kv.key.starts_with(keys_.zones)) {
    // A waiter with a later ticket could overtake one at the gate that we have not read.
    if (keys_.gate + ticket_of(kv.key) >= read_behind().key) reading.behind.push_back(kv);
    return;
  }
  if (!at_gate && kv.key == keys_.latest_pin(demand_.id)) {
    reading.latest_pin_ms = latest_pin_ms(kv.value);
  }
  if (!at_gate && !kv.key.starts_with(keys_.queue(demand_.zone))) return;
  if (reading.level != Level::outside && kv.key <= (at_gate ? gate_key_ : zone_key_)) return;
  Holder& waiter = reading.ahead[ticket_of(kv.key)];
  waiter.weight = weight_of(kv.value);
  if (!at_gate) waiter.zone = demand_.zone;
}

const Run* PermitRequests::own_run(const Reading& seen) const {
  const auto run = std::ranges::find(seen.runs, run_id_, &Run::id);
  return run == seen.runs.end() ? nullptr : &*run;
}

// Appends a read of the state to both branches. Only a successful admission needs no such read.
Request PermitRequests::or_look(Request::Kind kind, Level level, Txn txn) const {
  Request request = new_request(kind, level);
  txn.failure.emplace_back(read_state(request));
  if (kind != Request::Kind::admission) txn.success.push_back(txn.failure.back());
  request.txn = std::move(txn);
  return request;
}

Put PermitRequests::put_waiter(Level level) const {
  const Holder waiter{.zone = demand_.zone,
                      .id = demand_.id,
                      .weight = demand_.weight,
                      .info = demand_.info,
                      .pin = demand_.pin,
                      .transient_limit = unstored_limit_,
                      .admissible = is_admissible()};
  return {.key = waiter_key(level), .value = waiter.encode(), .lease = config_.lease};
}

Txn PermitRequests::entry() const {
  Txn txn{.compares = {absent(gate_key_)}, .success = {put_waiter(first_level())}};
  if (!zone_key_.empty()) txn.compares.push_back(absent(zone_key_));
  txn.compares.push_back(absent(holder_key_));
  return txn;
}

Request PermitRequests::enter() const {
  return or_look(Request::Kind::entry, first_level(), entry());
}

// The range of the read is short, because etcd walks all deleted keys in a range.
Request PermitRequests::enter_briefly() const {
  const std::int64_t oldest =
      std::max<std::int64_t>(0, config_.terms->ticket_revision - kNearRevisions);
  const std::string& own = waiter_key(first_level());
  const std::string end = own.substr(0, own.rfind('/') + 1) + ticket(oldest, 0);
  Txn txn = entry();
  txn.success.emplace_back(Get{.key = own + '\0', .range_end = end, .limit = 1});
  return {.kind = Request::Kind::entry,
          .level = first_level(),
          .txn = std::move(txn),
          .is_brief = true};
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

void PermitRequests::add_holder(std::vector<Op>& writes, const PermitTerms& terms) const {
  const LeaseId lease = demand_.durable ? 0 : config_.lease;
  writes.emplace_back(Put{.key = holder_key_, .value = terms.own.encode(), .lease = lease});
  add_pin_and_timer(writes, terms.own, /*starts_timer=*/true);
  if (!terms.has_run) return;
  writes.emplace_back(Put{.key = terms.run_key, .value = Run{.info = demand_.info}.encode()});
}

Request PermitRequests::confirm(const PermitTerms& terms) const {
  Request request{.kind = Request::Kind::admission, .level = Level::gate, .is_brief = true};
  request.txn.compares.push_back(modified_at(holder_key_, terms.own.create_revision));
  add_holder(request.txn.success, terms);
  return request;
}

Request PermitRequests::admit(const Reading& seen, const StoredLimit& limit,
                              const PermitTerms& terms) const {
  // A delayed admission must not overwrite a run that another process has since left unfinished.
  const Run* run = own_run(seen);
  Txn txn;
  // Without an id or a failure budget, the contender has not read the runs, and writes none.
  if (terms.has_run || !demand_.id.empty()) {
    txn.compares.push_back(modified_at(terms.run_key, run == nullptr ? 0 : run->mod_revision));
  }
  txn.compares.push_back(modified_at(keys_.limit, seen.limit ? seen.limit->mod_revision : 0));
  txn.compares.push_back(none_admitted_since(keys_, seen.usage.revision));
  add_holder(txn.success, terms);
  if (limit.mod_revision == 0 && !demand_.transient) {
    txn.success.emplace_back(Put{.key = keys_.limit, .value = limit.encode()});
  }
  if (seen.level == Level::outside) {
    add_nobody_waits(txn.compares);
  } else {
    // Compare the create revision, because a delayed request may have created the key again.
    txn.compares.push_back(created_at(gate_key_, seen.own_gate));
    if (!zone_key_.empty()) txn.compares.push_back(created_at(zone_key_, seen.own_zone));
    txn.success.emplace_back(Delete{.key = gate_key_});
    if (!zone_key_.empty()) txn.success.emplace_back(Delete{.key = zone_key_});
  }
  return or_look(Request::Kind::admission, seen.level, std::move(txn));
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
