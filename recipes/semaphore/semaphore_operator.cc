#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/machine/actions.h"
#include "conclave/semaphore/admission.h"
#include "conclave/semaphore/entries.h"
#include "conclave/semaphore/semaphore.h"
#include "conclave/semaphore/semaphore_calls.h"
#include "conclave/session/store_calls.h"
#include "conclave/session/wall_clock.h"

// How operators read and change a semaphore.

namespace conclave {
namespace {

using semaphore::Holder;
using semaphore::Keys;
using semaphore::Picture;
using semaphore::Run;
using semaphore::StoredLimit;
using session::commit;
using session::read;
using session::wall_clock_ms;

// The maximum number of attempts when an operator's change conflicts with concurrent writes.
constexpr int kAttempts = 16;

Error busy(const std::string& name) {
  return {Errc::mismatch, "others keep changing " + name + ": try again"};
}

std::vector<Run> failures_to_count(const Picture& picture, std::int64_t now_ms) {
  if (!picture.limit || picture.limit->limit.failure_budget == 0) return {};
  return semaphore::uncounted_failures(picture, now_ms);
}

std::chrono::milliseconds age_of(const HolderInfo& info, std::int64_t now_ms) {
  return std::chrono::milliseconds(std::max<std::int64_t>(0, now_ms - info.since_ms));
}

void add_holder(SemaphoreState& state, Holder holder, std::int64_t now_ms) {
  PermitHolder shown{.id = holder.run,
                     .zone = holder.zone,
                     .weight = holder.weight,
                     .slot = holder.slot,
                     .durable = holder.durable,
                     .deadline_ms = holder.deadline_ms,
                     .overdue = holder.is_overdue(now_ms),
                     .info = std::move(holder.info),
                     .pin = std::move(holder.pin)};
  shown.age = age_of(shown.info, now_ms);
  state.holders.push_back(std::move(shown));
}

// A waiter has a key in its zone's queue, at the gate, or both. Each key ends with the waiter's
// ticket; newer tickets sort lower.
using Waiters = std::map<std::string, PermitWaiter, std::greater<>>;

void add_waiter(Waiters& waiters, const Keys& keys, const KeyValue& kv, std::int64_t now_ms) {
  const std::size_t slash = kv.key.rfind('/');
  PermitWaiter& waiter = waiters[kv.key.substr(slash + 1)];
  if (kv.key.starts_with(keys.gate)) {
    waiter.at_gate = true;
  } else {
    const std::size_t zone = keys.root.size() + 2;  // after "z/"
    waiter.zone = semaphore::decode_part(std::string_view(kv.key).substr(zone, slash - zone));
  }
  waiter.key = kv.key;
  waiter.weight = semaphore::weight_of(kv.value);
  waiter.info = HolderInfo::decode(kv.value).value_or(HolderInfo());
  waiter.age = age_of(waiter.info, now_ms);
}

Result<SemaphoreState> read_state(Store& store, const std::string& name, bool with_queue) {
  if (Result<void> good = semaphore::check_part("name", name); !good) return good.error();
  const Keys keys(name);
  // Skip the checkpoints, which may be large. Their keys sort before the gate's.
  const Result<GetResult> read =
      session::read(store, {.key = with_queue ? keys.gate : keys.holders,
                            .range_end = prefix_end(with_queue ? keys.root : keys.runs)});
  if (!read) return read.error();
  Result<Picture> picture = semaphore::picture_of(keys, read->kvs);
  if (!picture) return picture.error();
  if (!picture->limit) return Error{Errc::not_found, "there is no semaphore " + name};
  const std::int64_t now_ms = wall_clock_ms();
  // The limit as the next contender will find it, once it has counted these failures.
  const std::vector<Run> failures = failures_to_count(*picture, now_ms);
  const StoredLimit limit =
      failures.empty() ? *picture->limit : semaphore::with_failures(*picture->limit, failures);
  SemaphoreState state{.revision = read->revision,
                       .limit = limit.limit,
                       .frozen = limit.frozen,
                       .frozen_reason = limit.reason,
                       .failures = limit.failures};
  for (Holder& holder : picture->holders) add_holder(state, std::move(holder), now_ms);
  for (Run& run : picture->runs) {
    const bool held =
        std::ranges::find(state.holders, run.id, &PermitHolder::id) != state.holders.end();
    // Nobody can take up a run without an id.
    if (held || run.id.starts_with('+')) continue;
    // A holder that leaves while the store is full can only delete, which looks like its death.
    const bool has_no_result = run.reason.empty() || run.reason == "its holder died";
    const std::string reason =
        has_no_result ? "its holder died, or could not store its result" : run.reason;
    state.unfinished.push_back({.id = run.id, .reason = reason, .info = std::move(run.info)});
  }
  Waiters waiters;
  for (const KeyValue& kv : read->kvs) {
    if (kv.key.starts_with(keys.gate) || kv.key.starts_with(keys.root + "z/")) {
      add_waiter(waiters, keys, kv, now_ms);
    }
  }
  std::ranges::sort(state.holders, {}, &PermitHolder::slot);
  for (auto& [ticket, waiter] : waiters) {
    waiter.position = static_cast<int>(state.queue.size()) + 1;
    state.queue.push_back(std::move(waiter));
  }
  return state;
}

// An operator's change of the stored limit.
struct Change {
  std::function<void(StoredLimit&)> apply;
  bool make = false;  // also if there is no semaphore, or its limit cannot be read
  // Whether the change clears the failures: the runs that have failed so far then no longer count.
  std::function<bool(const StoredLimit& before)> forgives = [](const StoredLimit&) {
    return false;
  };
};

// Adds the change to the transaction. Returns false if the transaction has no room for all of it,
// because failed runs have to be counted first.
bool add_change(Txn& txn, const Keys& keys, const Change& change, const Picture& picture) {
  StoredLimit limit = picture.limit.value_or(StoredLimit());
  txn.compares.push_back(modified_at(keys.limit, limit.mod_revision));
  const std::int64_t now_ms = wall_clock_ms();
  if (change.forgives(limit)) {
    const std::vector<Run> failures = semaphore::uncounted_failures(picture, now_ms);
    semaphore::store_counted(txn, keys, failures);
    if (failures.size() == semaphore::kMostFailures) return false;
  } else if (const auto failures = failures_to_count(picture, now_ms); !failures.empty()) {
    txn = semaphore::counting(keys, limit, failures);
    return false;
  }
  change.apply(limit);
  txn.success.emplace_back(Put{.key = keys.limit, .value = limit.encode()});
  return true;
}

Result<void> change_limit(Store& store, const std::string& name, const Change& change) {
  if (Result<void> good = semaphore::check_part("name", name); !good) return good;
  const Keys keys(name);
  for (int refused = 0; refused < kAttempts;) {
    const Result<GetResult> stored = read(store, semaphore::picture_request(keys));
    if (!stored) return stored.error();
    Result<Picture> picture = semaphore::picture_of(keys, stored->kvs);
    if (!picture) {
      if (!change.make) return picture.error();
      // A new limit mends one that cannot be read.
      const auto broken = std::ranges::find(stored->kvs, keys.limit, &KeyValue::key);
      picture = Picture{.limit = StoredLimit{.mod_revision = broken->mod_revision}};
    }
    if (!picture->limit && !change.make) {
      return Error{Errc::not_found, "there is no semaphore " + name};
    }
    Txn txn;
    const bool complete = add_change(txn, keys, change, *picture);
    const Result<TxnResult> answer = commit(store, std::move(txn));
    if (!answer) return answer.error();
    if (answer->succeeded && complete) return {};
    if (!answer->succeeded) ++refused;
  }
  return busy(name);
}

}  // namespace

std::int64_t SemaphoreState::used() const {
  std::int64_t sum = 0;
  for (const PermitHolder& holder : holders) sum += holder.weight;
  return sum;
}

Result<std::vector<std::string>> Semaphore::names(Store& store) {
  const std::string all(semaphore::kAllSemaphores);
  std::vector<std::string> names;
  for (std::string next = all;;) {
    // Read only one key per semaphore, since each may have many keys with large values.
    const Result<GetResult> read = session::read(
        store, {.key = next, .range_end = prefix_end(all), .limit = 1, .keys_only = true});
    if (!read) return read.error();
    if (read->kvs.empty()) return names;
    const std::string& key = read->kvs.front().key;
    const std::size_t slash = key.find('/', all.size());
    names.push_back(semaphore::decode_part(key.substr(all.size(), slash - all.size())));
    next = prefix_end(key.substr(0, slash) + "/");
  }
}

Result<SemaphoreState> Semaphore::status(Store& store, const std::string& name) {
  return read_state(store, name, /*with_queue=*/true);
}

Result<SemaphoreState> semaphore::status_without_queue(Store& store, const std::string& name) {
  return read_state(store, name, /*with_queue=*/false);
}

Result<void> semaphore::count_failures(Store& store, const std::string& name, Duration timeout) {
  const Keys keys(name);
  const Instant deadline = store.executor().now() + timeout;
  const auto left = [&] { return deadline - store.executor().now(); };
  for (int refused = 0; refused < kAttempts;) {
    const Result<GetResult> stored = read(store, picture_request(keys), left());
    if (!stored) return stored.error();
    const Result<Picture> picture = picture_of(keys, stored->kvs);
    // A limit that cannot be read has no budget.
    if (!picture || !picture->limit) return {};
    const std::vector<Run> failures = failures_to_count(*picture, wall_clock_ms());
    if (failures.empty()) return {};
    const Result<TxnResult> answer =
        commit(store, counting(keys, *picture->limit, failures), left());
    if (!answer) return answer.error();
    if (!answer->succeeded) ++refused;
  }
  return busy(name);
}

Result<void> Semaphore::set_limit(Store& store, const std::string& name,
                                  const SemaphoreLimit& limit) {
  if (Result<void> good = limit.check(); !good) return good;
  return change_limit(store, name,
                      {.apply =
                           [&](StoredLimit& stored) {
                             stored.limit = limit;
                             stored = semaphore::with_failures(stored, {});
                           },
                       .make = true,
                       // Runs that failed while there was no budget do not count towards the new
                       // one.
                       .forgives =
                           [&](const StoredLimit& before) {
                             return before.limit.failure_budget == 0 && limit.failure_budget > 0;
                           }});
}

Result<void> Semaphore::freeze(Store& store, const std::string& name, const std::string& reason) {
  return change_limit(store, name, {.apply = [&](StoredLimit& stored) {
                        stored = semaphore::frozen_by_operator(stored, reason);
                      }});
}

Result<void> Semaphore::unfreeze(Store& store, const std::string& name) {
  return change_limit(store, name,
                      {.apply =
                           [](StoredLimit& stored) {
                             stored.frozen = false;
                             stored.reason.clear();
                             stored.failures = 0;
                           },
                       // Failures that are not counted yet would freeze it again at once.
                       .forgives = [](const StoredLimit&) { return true; }});
}

Result<void> Semaphore::release_holder(Store& store, const std::string& name,
                                       const std::string& id) {
  if (Result<void> good = semaphore::check_part("name", name); !good) return good;
  const Keys keys(name);
  const Result<void> counted = semaphore::count_failures(store, name);
  if (!counted && !machine::is_store_full(counted.error())) return counted;
  const Result<GetResult> holders =
      read(store, {.key = keys.holders, .range_end = prefix_end(keys.holders)});
  if (!holders) return holders.error();
  for (const KeyValue& kv : holders->kvs) {
    const std::optional<Holder> holder = Holder::decode(keys, kv);
    if (!holder || holder->run != id) continue;
    Txn txn;
    txn.compares.push_back(created_at(kv.key, kv.create_revision));
    txn.success.emplace_back(Delete{.key = kv.key});
    if (!holder->timer.empty()) txn.success.emplace_back(Delete{.key = keys.timer(id)});
    // The run is not a failure, but somebody else may have to finish it.
    Run run{.id = id, .state = Run::State::failed, .reason = "released by an operator"};
    run.counted = true;
    run.info = holder->info;
    Txn if_there;
    if_there.compares.push_back(exists(keys.run(id)));
    if (holder->id.empty()) {
      if_there.success.emplace_back(Delete{.key = keys.run(id)});
    } else {
      if_there.success.emplace_back(Put{.key = keys.run(id), .value = run.encode()});
    }
    Txn with_run = txn;
    if (counted) with_run.success.emplace_back(std::move(if_there));
    Result<TxnResult> answer = commit(store, std::move(with_run));
    // A full store still deletes. The run is then left as that of a holder that has died.
    if (!answer && machine::is_store_full(answer.error())) answer = commit(store, std::move(txn));
    if (!answer) return answer.error();
    if (answer->succeeded) return {};
    break;
  }
  return Error{Errc::not_found, name + " has no holder with the id " + id};
}

Result<void> Semaphore::forget(Store& store, const std::string& name, const std::string& id) {
  if (Result<void> good = semaphore::check_part("name", name); !good) return good;
  const Keys keys(name);
  if (Result<void> counted = semaphore::count_failures(store, name); !counted) return counted;
  const Result<GetResult> stored = read(store, semaphore::picture_request(keys));
  if (!stored) return stored.error();
  const Result<Picture> picture = semaphore::picture_of(keys, stored->kvs);
  if (!picture) return picture.error();
  if (std::ranges::find(picture->holders, id, &Holder::run) != picture->holders.end()) {
    return Error{Errc::refused, id + " holds a permit of " + name + ": release it first"};
  }
  const auto run = std::ranges::find(picture->runs, id, &Run::id);
  if (run == picture->runs.end()) {
    return Error{Errc::not_found, name + " has no unfinished run " + id};
  }
  Txn txn;
  // A holder that was admitted with this id meanwhile has written the run again.
  txn.compares.push_back(modified_at(keys.run(id), run->mod_revision));
  txn.success.emplace_back(Delete{.key = keys.run(id)});
  txn.success.emplace_back(Delete{.key = keys.checkpoint(id)});
  const Result<TxnResult> answer = commit(store, std::move(txn));
  if (!answer) return answer.error();
  if (!answer->succeeded) return busy(name);
  return {};
}

}  // namespace conclave
