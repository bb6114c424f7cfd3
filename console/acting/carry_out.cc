#include "conclave/console/acting/carry_out.h"

#include <memory>
#include <utility>
#include <variant>

#include "conclave/console/reading/partial_store.h"
#include "conclave/election/election.h"
#include "conclave/lock/mutex.h"
#include "conclave/registry/host_override.h"
#include "conclave/registry/registry.h"
#include "conclave/rollout/rollout.h"
#include "conclave/semaphore/semaphore.h"
#include "conclave/session/store_calls.h"

namespace conclave::console {
namespace {

constexpr std::chrono::seconds kHandOverTimeout(20);

// Lets a transaction write only while the guard holds. A recipe may write in several steps, so the
// guard follows the changes that these make themselves.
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
  std::unique_ptr<WatchHandle> watch(Watch watch,
                                     std::function<void(const WatchNotice&)> sink) override {
    return store_.watch(std::move(watch), std::move(sink));
  }

  void txn(Txn txn, Instant deadline, Done<TxnResult> done) override {
    if (is_read_only(txn)) return store_.txn(std::move(txn), deadline, std::move(done));
    // Not as a nested transaction: a full etcd would overlook the puts in it.
    if (!is_read_only(Txn{.failure = txn.failure})) return refuse(std::move(done));
    for (const Compare& compare : *guard_) {
      txn.compares.push_back(compare);
      txn.success.emplace_back(Get{.key = compare.key, .keys_only = true});
      txn.failure.emplace_back(Get{.key = compare.key, .keys_only = true});
    }
    store_.txn(std::move(txn), deadline,
               [guard = guard_, done = std::move(done)](Result<TxnResult> answer) {
                 if (answer && !take_revisions(*guard, *answer)) return done(changed_meanwhile());
                 done(std::move(answer));
               });
  }

 private:
  // Takes the results of the guard's reads out of the answer. False: the guard has failed.
  static bool take_revisions(std::vector<Compare>& guard, TxnResult& answer) {
    for (auto compare = guard.rbegin(); compare != guard.rend(); ++compare) {
      const std::vector<KeyValue>& kvs = std::get<GetResult>(answer.results.back()).kvs;
      const KeyValue kv = kvs.empty() ? KeyValue() : kvs.front();
      const std::int64_t revision =
          compare->target == Compare::Target::mod_revision ? kv.mod_revision : kv.create_revision;
      if (!answer.succeeded && revision != compare->number) return false;
      compare->number = revision;
      answer.results.pop_back();
    }
    return true;
  }

  Store& store_;
  std::shared_ptr<std::vector<Compare>> guard_;
};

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

Result<void> call_recipe(Store& store, const Action& action, const std::stop_token& stop) {
  using Kind = Action::Kind;
  const std::string& name = action.name;
  const auto order = [&](RolloutOrder::Kind kind) {
    const std::string host = action.kind >= Kind::hold ? action.target : "";
    return Rollout(store, name).order({.kind = kind, .host = host, .reason = action.reason});
  };
  const InstanceOverride draining{.status = InstanceStatus::draining, .reason = action.reason};
  switch (action.kind) {
    case Kind::break_lock:
      return Mutex::break_holder(store, name, Fence{action.seen.front()});
    case Kind::hand_over:
      return without_value(Election::hand_over(store, name, action.target, stop,
                                               store.executor().now() + kHandOverTimeout));
    case Kind::release:
      return Semaphore::release_holder(store, name, action.target);
    case Kind::set_limit:
      return set_total(store, action);
    case Kind::unfreeze:
      return Semaphore::unfreeze(store, name);
    case Kind::pause:
      return order(RolloutOrder::Kind::pause);
    case Kind::resume:
      return order(RolloutOrder::Kind::resume);
    case Kind::forgive:
      return order(RolloutOrder::Kind::forgive);
    case Kind::hold:
      return order(RolloutOrder::Kind::hold);
    case Kind::unhold:
      return order(RolloutOrder::Kind::unhold);
    case Kind::skip:
      return order(RolloutOrder::Kind::skip);
    case Kind::retry:
      return order(RolloutOrder::Kind::retry);
    case Kind::drain:
      return without_value(Registry::decide(store, name, action.target, draining));
    case Kind::set_weight:
      return without_value(
          Registry::decide(store, name, action.target, {.weight = std::stoll(action.value)}));
    case Kind::clear:
      return Registry::undecide(store, name, action.target);
    case Kind::drain_host:
      return without_value(decide_host(store, name, draining));
    case Kind::clear_host:
      break;
  }
  const Result<std::vector<InstanceName>> cleared = undecide_host(store, name);
  if (cleared && cleared->empty())
    return Error{Errc::not_found, name + " is not drained as a host"};
  return without_value(cleared);
}

}  // namespace

Error changed_meanwhile() {
  return {Errc::mismatch, "this has changed since the page showed it, so nothing was done"};
}

Result<void> carry_out(Store& store, const Action& action, const std::stop_token& stop) {
  const Result<std::vector<Compare>> guard = guard_of(action);
  if (!guard) return guard.error();
  // A recipe that finds nothing to write would not meet the guard.
  const Result<TxnResult> holds = session::commit(store, Txn{.compares = *guard});
  if (!holds) {
    const bool is_silent = holds.error().code == Errc::timed_out;
    return is_silent ? Error{Errc::unavailable, holds.error().message} : holds.error();
  }
  if (!holds->succeeded) return changed_meanwhile();
  const auto guarded = std::make_shared<GuardedStore>(store, *guard);
  Result<void> done = call_recipe(*guarded, action, stop);
  // The recipe may have left a last task that uses its store.
  store.executor().post([guarded] {});
  return done;
}

}  // namespace conclave::console
