#include <algorithm>
#include <functional>
#include <string>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/machine/actions.h"
#include "conclave/semaphore/admission.h"
#include "conclave/semaphore/entries.h"
#include "conclave/semaphore/semaphore.h"
#include "conclave/semaphore/semaphore_calls.h"
#include "conclave/session/store_calls.h"
#include "conclave/session/turn/key_break.h"
#include "conclave/session/turn/turn.h"
#include "conclave/session/wall_clock.h"
#include "conclave/session/write_order.h"
#include "conclave/store/reads.h"

// The changes that operators make to a semaphore.

namespace conclave {
namespace {

using semaphore::Holder;
using semaphore::Keys;
using semaphore::Picture;
using semaphore::Run;
using semaphore::StoredLimit;
using session::commit;
using session::read;

// The maximum number of attempts when an operator's change conflicts with concurrent writes.
constexpr int kAttempts = 16;

Error busy(const std::string& name) {
  return {Errc::mismatch, "others keep changing " + name + ": try again"};
}

Result<void> commit_unless_changed(Store& store, const std::string& name, Txn txn) {
  const Result<TxnResult> answer = commit(store, std::move(txn));
  if (!answer) return answer.error();
  return answer->succeeded ? Result<void>() : busy(name);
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
  const std::int64_t now_ms = session::wall_clock_ms();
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

Contender as_contender(const KeyValue& kv) {
  Contender contender;
  contender.key = kv.key;
  contender.value = kv.value;
  contender.mod_revision = kv.mod_revision;
  contender.lease = kv.lease;
  return contender;
}

// The writes that end a holder's permit. Its run is not a failure, but somebody else may have to
// finish it.
Txn end_of_permit(const Keys& keys, const Holder& holder, bool writes_run) {
  Txn txn{.compares = {created_at(holder.key, holder.create_revision)},
          .success = {Delete{holder.key}}};
  if (!holder.timer.empty())
    txn.success.emplace_back(Delete{.key = keys.timer(holder.run), .prev_kv = true});
  if (!writes_run) return txn;
  Run run{.id = holder.run, .state = Run::State::failed, .reason = "released by an operator"};
  run.counted = true;
  run.info = holder.info;
  Txn if_there{.compares = {exists(keys.run(run.id))}};
  if (holder.id.empty()) {
    if_there.success.emplace_back(Delete{.key = keys.run(run.id)});
  } else {
    if_there.success.emplace_back(Put{.key = keys.run(run.id), .value = run.encode()});
  }
  txn.success.emplace_back(std::move(if_there));
  return txn;
}

// Replaces the holder's key by a stand-in, or only deletes it if there is nobody to wait for. The
// key itself cannot move: a durable permit has no lease, and its timer and its pin have to end now.
Result<bool> begin_break(Store& store, const Keys& keys, const KeyValue& own, bool force,
                         bool writes_run) {
  const Holder holder = Holder::decode(keys, own).value();
  LeaseId lease = own.lease;
  if (holder.durable && !force) {
    // The process that uses a durable permit holds the lock of its id.
    const Result<QueueState> users = session::read_queue_state(store, keys.user_lock(holder.id));
    if (!users) return users.error();
    if (!users->contenders.empty()) lease = session::session_lease_of(users->contenders.front());
  }
  const Contender stand_in = semaphore::stand_in_of(holder, lease);
  auto step = session::write_break(store, stand_in, force, end_of_permit(keys, holder, writes_run));
  if (step || !machine::is_store_full(step.error())) return step;
  // A full store still deletes. The run is then left as that of a holder that has died.
  return session::write_break(store, stand_in, force, end_of_permit(keys, holder, false));
}

// Makes the writes that are due. Returns true if the holder and its stand-in have gone.
Result<bool> advance_release(Store& store, const Keys& keys, const std::string& holder_key,
                             bool force, bool writes_run) {
  const std::string stand_in_key = semaphore::stand_in_key(holder_key);
  for (;;) {
    const auto found = read(store, {.key = holder_key, .range_end = stand_in_key + '\0'});
    if (!found) return found.error();
    const KeyValue& own = key_in(*found, holder_key);
    const KeyValue& stand_in = key_in(*found, stand_in_key);
    if (own.version == 0 && stand_in.version == 0) return true;
    const auto step = stand_in.version != 0
                          ? session::write_break(store, as_contender(stand_in), force)
                          : begin_break(store, keys, own, force, writes_run);
    if (!step) return step.error();
    if (!*step) return false;
  }
}

}  // namespace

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
    const std::vector<Run> failures = failures_to_count(*picture, session::wall_clock_ms());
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

Result<void> Semaphore::release_holder(Store& store, const std::string& name, const std::string& id,
                                       const BreakOptions& options) {
  if (Result<void> good = semaphore::check_part("name", name); !good) return good;
  const Keys keys(name);
  const Result<void> counted = semaphore::count_failures(store, name);
  if (!counted && !machine::is_store_full(counted.error())) return counted;
  const Result<GetResult> holders = read(store, read_prefix(keys.holders));
  if (!holders) return holders.error();
  for (const KeyValue& kv : holders->kvs) {
    const std::optional<Holder> holder = Holder::decode(keys, kv);
    if (!holder || holder->run != id) continue;
    const std::size_t suffix = holder->broken ? semaphore::kStandInSuffix.size() : 0;
    const std::string key = kv.key.substr(0, kv.key.size() - suffix);
    return session::await_break(store, options, [&] {
      return advance_release(store, keys, key, options.force, counted.has_value());
    });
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
  if (std::ranges::contains(picture->holders, id, &Holder::run)) {
    return Error{Errc::refused, id + " holds a permit of " + name + ": release it first"};
  }
  const auto run = std::ranges::find(picture->runs, id, &Run::id);
  if (run == picture->runs.end()) {
    return Error{Errc::not_found, name + " has no unfinished run " + id};
  }
  // A holder that was admitted with this id meanwhile has written the run again.
  Txn txn{.compares = {modified_at(keys.run(id), run->mod_revision)},
          .success = {Delete{.key = keys.run(id)}, Delete{.key = keys.checkpoint(id)}}};
  return commit_unless_changed(store, name, std::move(txn));
}

Result<void> Semaphore::remove(Store& store, const std::string& name) {
  const Result<SemaphoreState> state = status(store, name);
  if (!state) return state.error();
  if (!state->holders.empty() || !state->queue.empty()) {
    return Error{Errc::refused, name + " has holders or waiters: remove it when they have ended"};
  }
  if (state->frozen) return Error{Errc::refused, name + " is frozen: unfreeze it first"};
  if (!state->unfinished.empty()) {
    const std::string& id = state->unfinished.front().id;
    return Error{Errc::refused, name + " has the unfinished run " + id + ": forget it first"};
  }
  const Keys keys(name);
  Txn txn{.compares = {session::unchanged_since(keys.root, state->revision)}};
  txn.compares.front().range_end = prefix_end(keys.root);
  // Receipts and pins stay. Without them, a host would put back a permit that was taken from it.
  txn.success.emplace_back(Delete{.key = keys.limit, .range_end = prefix_end(keys.runs)});
  return commit_unless_changed(store, name, std::move(txn));
}

}  // namespace conclave
