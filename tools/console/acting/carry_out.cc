#include "conclave/console/acting/carry_out.h"

#include <array>
#include <map>
#include <memory>
#include <utility>
#include <variant>

#include "conclave/base/text/numbers.h"
#include "conclave/console/reading/partial_store.h"
#include "conclave/election/election.h"
#include "conclave/registry/entries.h"
#include "conclave/registry/registry.h"
#include "conclave/rollout/rollout.h"
#include "conclave/semaphore/semaphore.h"
#include "conclave/session/store_calls.h"
#include "conclave/session/turn/key_break.h"
#include "conclave/tasks/task_queue.h"

namespace conclave::console {
namespace {

constexpr std::chrono::seconds kHandOverTimeout(20);
constexpr std::size_t kComparesInTxn = 128;  // as many as a store takes by default

// Adds the guard's compares to every transaction that writes. A recipe may write in several steps,
// so the guard is updated with the revisions of its own writes.
class GuardedStore final : public PartialStore {
 public:
  GuardedStore(Store& store, std::vector<Compare> guard)
      : PartialStore(store.executor()),
        store_(store),
        guard_(std::make_shared<std::vector<Compare>>(std::move(guard))) {}

  std::uint64_t cluster_id() const override { return store_.cluster_id(); }
  void get(Get get, Instant deadline, Done<GetResult> done) override {
    store_.get(std::move(get), deadline, std::move(done));
  }
  void lease_info(LeaseId id, bool keys, Instant deadline, Done<LeaseInfo> done) override {
    store_.lease_info(id, keys, deadline, std::move(done));
  }
  // Timers and lock breaks need leases. A grant needs no guard, because it changes no key.
  void grant(Duration ttl, LeaseId id, Instant deadline, Done<Grant> done) override {
    store_.grant(ttl, id, deadline, std::move(done));
  }
  std::unique_ptr<WatchHandle> watch(Watch watch,
                                     std::function<void(const WatchNotice&)> sink) override {
    return store_.watch(std::move(watch), std::move(sink));
  }

  void txn(Txn txn, Instant deadline, Done<TxnResult> done) override {
    if (is_read_only(txn)) return store_.txn(std::move(txn), deadline, std::move(done));
    // Only the success branch can be guarded. Avoid nesting: a full etcd lets nested puts through.
    if (!is_read_only(Txn{.failure = txn.failure})) return refuse(std::move(done));
    for (const Compare& compare : *guard_) {
      txn.compares.push_back(compare);
      txn.success.emplace_back(Get{.key = compare.key, .keys_only = true});
      txn.failure.emplace_back(Get{.key = compare.key, .keys_only = true});
    }
    store_.txn(std::move(txn), deadline,
               [guard = guard_, done = std::move(done)](Result<TxnResult> response) {
                 if (response && !take_revisions(*guard, *response))
                   return done(changed_meanwhile());
                 done(std::move(response));
               });
  }

 private:
  // Strips the guard's reads from `response` and updates `guard`. False if a guarded key changed.
  static bool take_revisions(std::vector<Compare>& guard, TxnResult& response) {
    for (auto compare = guard.rbegin(); compare != guard.rend(); ++compare) {
      const std::vector<KeyValue>& kvs = std::get<GetResult>(response.results.back()).kvs;
      const KeyValue kv = kvs.empty() ? KeyValue() : kvs.front();
      const std::int64_t revision =
          compare->target == Compare::Target::mod_revision ? kv.mod_revision : kv.create_revision;
      if (!response.succeeded && revision != compare->number) return false;
      compare->number = revision;
      response.results.pop_back();
    }
    return true;
  }

  Store& store_;
  std::shared_ptr<std::vector<Compare>> guard_;
};

// Records a recipe's transactions instead of sending them, and reports each as successful.
class PlanningStore final : public PartialStore {
 public:
  explicit PlanningStore(Store& store) : PartialStore(store.executor()), store_(store) {}

  void get(Get get, Instant deadline, Done<GetResult> done) override {
    store_.get(std::move(get), deadline, std::move(done));
  }
  void txn(Txn txn, Instant /*deadline*/, Done<TxnResult> done) override {
    if (txn.compares.size() != 1 || !txn.failure.empty()) return refuse(std::move(done));
    planned.push_back(std::move(txn));
    executor().post(
        [done = std::move(done)] { done(TxnResult{.succeeded = true, .results = {}}); });
  }

  std::vector<Txn> planned;  // each compares the one key that it writes

 private:
  Store& store_;
};

// Merges the planned writes and the guard into as few transactions as the store allows. A host with
// up to 64 instances needs only one transaction.
Result<std::vector<Txn>> joined_writes(const Action& action, const std::vector<Compare>& guard,
                                       const std::vector<Txn>& planned) {
  std::map<std::string, const Txn*> writes;
  for (const Txn& txn : planned) writes[txn.compares.front().key] = &txn;
  std::vector<Txn> parts;
  const auto add = [&parts](const Compare& compare, const Txn* write) {
    if (parts.empty() || parts.back().compares.size() == kComparesInTxn) parts.emplace_back();
    parts.back().compares.push_back(compare);
    if (write == nullptr) return;
    for (const Op& op : write->success) parts.back().success.push_back(op);
  };
  for (const Compare& compare : guard) {
    const auto write = writes.extract(compare.key);
    if (write && write.mapped()->compares.front().number != compare.number) {
      return changed_meanwhile();
    }
    add(compare, write ? write.mapped() : nullptr);
  }
  for (const auto& [key, write] : writes) {
    // The page did not show this instance, so drain it only if it is still unregistered.
    if (const auto name = registry::parse_key(key); name && action.kind == Action::Kind::drain_host)
      add(modified_at(registry::instance_key(name->service, name->id), 0), nullptr);
    add(write->compares.front(), write);
  }
  return parts;
}

// Turns a timeout into `unavailable`, because nothing has been written and the outcome is known.
Error before_writing(const Error& error) {
  return error.code == Errc::timed_out ? Error{Errc::unavailable, error.message, error.reason}
                                       : error;
}

Result<void> check_guard(Store& store, const std::vector<Compare>& guard) {
  const Result<TxnResult> holds = session::commit(store, Txn{.compares = guard});
  if (!holds) return before_writing(holds.error());
  return holds->succeeded ? Result<void>() : changed_meanwhile();
}

template <class T>
Result<void> without_value(const Result<T>& result) {
  return result ? Result<void>() : result.error();
}

Result<void> set_total(Store& store, const Action& action) {
  Result<SemaphoreState> state = Semaphore::status(store, action.name);
  if (!state) return state.error();
  state->limit.total = Share::parse("the limit", action.value).value();
  return Semaphore::set_limit(store, action.name, state->limit);
}

// Starts to release a permit, without waiting for its holder. The page shows the progress.
Result<void> begin_release(Store& store, const Action& action) {
  Result<void> done =
      Semaphore::release_holder(store, action.name, action.target, {.deadline = Instant::min()});
  return !done && done.error().code == Errc::would_block ? Result<void>() : done;
}

Result<void> call_recipe(Store& store, const Action& action, std::string& warning,
                         const std::stop_token& stop) {
  using Kind = Action::Kind;
  const std::string& name = action.name;
  if (action.kind >= Kind::pause && action.kind <= Kind::retire) {
    using enum RolloutOrder::Kind;
    constexpr std::array kOrders{pause,  abort, resume, forgive, hold,  // as in Action::Kind
                                 unhold, skip,  retry,  release, retire};
    const auto kind = kOrders.at(std::to_underlying(action.kind) - std::to_underlying(Kind::pause));
    const std::string host = action.kind >= Kind::hold ? action.target : "";
    return Rollout(store, name).order({.kind = kind, .host = host, .reason = action.reason});
  }
  const InstanceOverride draining{.status = InstanceStatus::draining, .reason = action.reason};
  const HandOverOptions hand_over{.stop = stop,
                                  .deadline = store.executor().now() + kHandOverTimeout,
                                  .on_warning = [&](const std::string& text) { warning = text; }};
  switch (action.kind) {
    case Kind::break_lock:
      return without_value(session::advance_break(store, name, Fence{action.seen.front()}));
    case Kind::hand_over:
      return without_value(Election::hand_over(hand_over, store, name, action.target));
    case Kind::release:
      return begin_release(store, action);
    case Kind::set_limit:
      return set_total(store, action);
    case Kind::forget:
      return Semaphore::forget(store, name, action.target);
    case Kind::freeze:
      return Semaphore::freeze(store, name, action.reason);
    case Kind::unfreeze:
      return Semaphore::unfreeze(store, name);
    case Kind::retry_task:
      return TaskQueue(store, name).retry(action.target);
    case Kind::drain:
      return without_value(Registry::decide(store, name, action.target, draining));
    case Kind::set_weight:
      return without_value(
          Registry::decide(store, name, action.target, {.weight = std::stoll(action.value)}));
    case Kind::clear:
      return clear_override(store, {name, action.target}, parse_integer<int64_t>(action.value));
    default:
      return Error{Errc::invalid_argument, "this action is no order to one recipe"};
  }
}

}  // namespace

Error changed_meanwhile() {
  return {Errc::mismatch, "this has changed since the page showed it, so nothing was done"};
}

Result<void> carry_out(Store& store, const Action& action, std::string& warning,
                       const std::stop_token& stop) {
  const Result<std::vector<Compare>> guard = guard_of(action);
  if (!guard) return guard.error();
  // Check the guard first, because a recipe that finds nothing to write would never evaluate it.
  if (Result<void> holds = check_guard(store, *guard); !holds) return holds;
  // Skip GuardedStore when breaking a lock. The recipe checks the holder itself, and must not fail
  // if the holder releases the lock between two of the recipe's writes.
  if (action.kind == Action::Kind::break_lock) return call_recipe(store, action, warning, stop);
  const auto guarded = std::make_shared<GuardedStore>(store, *guard);
  Result<void> done = call_recipe(*guarded, action, warning, stop);
  // Keep the store alive until the executor has run any task that the recipe has left pending.
  store.executor().post([guarded] {});
  return done;
}

Result<void> carry_out_on_host(Store& store, const Action& action, const HostTarget& target,
                               const std::vector<Compare>& guard) {
  const auto planning = std::make_shared<PlanningStore>(store);
  std::optional<InstanceOverride> decided;
  if (action.kind == Action::Kind::drain_host)
    decided = {.status = InstanceStatus::draining, .reason = action.reason};
  const auto planned = override_host(*planning, target, decided);
  store.executor().post([planning] {});
  if (!planned) return before_writing(planned.error());
  const Result<std::vector<Txn>> parts = joined_writes(action, guard, planning->planned);
  if (!parts) return parts.error();
  for (std::size_t i = 1; i < parts->size(); ++i) {
    if (Result<void> holds = check_guard(store, (*parts)[i].compares); !holds) return holds;
  }
  for (const Txn& part : *parts) {
    const Result<TxnResult> response = session::commit(store, part);
    if (response && response->succeeded) continue;
    if (&part == &parts->front()) return response ? changed_meanwhile() : response.error();
    const std::string why = response ? "one has changed meanwhile" : response.error().message;
    return Error{Errc::mismatch, "this was done only for some of the instances: " + why};
  }
  return decided ? check_no_leader(store, target) : Result<void>();
}

}  // namespace conclave::console
