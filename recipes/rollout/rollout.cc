#include "conclave/rollout/rollout.h"

#include <algorithm>
#include <memory>

#include "conclave/base/bytes.h"
#include "conclave/base/os/random_seed.h"
#include "conclave/registry/host_match.h"
#include "conclave/rollout/acquire_machine.h"
#include "conclave/rollout/change.h"
#include "conclave/rollout/obstacles.h"
#include "conclave/rollout/orders.h"
#include "conclave/rollout/rollout_keeper.h"
#include "conclave/session/key_part.h"
#include "conclave/session/store_calls.h"

namespace conclave {
namespace {

constexpr std::chrono::seconds kTryTimeout(5);
constexpr int kMostConflicts = 100;

using KeeperGoal = rollout::RolloutKeeper::Goal;

void pass_note(const RolloutWait& wait, const std::string& note) {
  if (wait.on_note && !note.empty()) wait.on_note(note);
}

Result<RolloutAdmission> ask(Store& store, const std::string& name, const RolloutRequest& request,
                             bool waits, const RolloutWait& wait) {
  Result<void> good = session::check_part("the rollout's name", name);
  if (good) good = session::check_part("the id", request.id);
  if (good && !request.zone.empty()) good = session::check_part("the zone", request.zone);
  if (good && !request.machine.empty()) good = session::check_part("the machine", request.machine);
  if (good && !request.address.empty()) good = session::check_part("the address", request.address);
  if (!good) return good.error();
  if (!request.drain_host.empty()) {
    if (const auto host = registry::checked_host(request.drain_host); !host) return host.error();
  }
  if (request.ttl.count() < 1 || request.ttl > std::chrono::hours(8760)) {
    return Error{Errc::invalid_argument, "the ttl must be from a second to a year"};
  }
  const std::uint64_t seed = random_seed();
  using rollout::AcquireMachine;
  return machine::run_operation(store, std::make_shared<AcquireMachine>(name, request, waits, seed),
                                wait.stop, wait.deadline,
                                [&wait](const AcquireMachine::Fact& fact) {
                                  const auto* waiting = std::get_if<AcquireMachine::Waiting>(&fact);
                                  if (waiting != nullptr && wait.on_refusal)
                                    wait.on_refusal(waiting->refusal);
                                  pass_note(wait, rollout::note_of(fact));
                                });
}

Result<void> run_keeper(Store& store, const std::string& name, const RolloutPermit& permit,
                        KeeperGoal goal, const RolloutResult& result, const RolloutWait& wait) {
  Result<rollout::SavedPermit> saved = rollout::SavedPermit::decode(permit.saved);
  if (!saved) return saved.error();
  return machine::run_operation<semaphore::PermitKeeper>(
      store, std::make_shared<rollout::RolloutKeeper>(name, *std::move(saved), goal, result),
      wait.stop, wait.deadline,
      [&wait](const auto& fact) { pass_note(wait, rollout::note_of(fact)); });
}

// A transaction that was made from a snapshot. Without operations there is nothing to do.
struct Edit {
  Txn txn{};
  bool is_last = true;  // otherwise another is made after it
};

Edit settling(const rollout::Keys& keys, const rollout::Snapshot& snapshot,
              const rollout::Holder& holder, std::int64_t now_ms) {
  rollout::Change change(keys, snapshot, now_ms);
  change.settle_overdue(holder);
  return {change.txn(), false};
}

// Reads what `order` needs, and commits what `make(keys, snapshot, now_ms)` makes of it, until
// nothing has come between. `counted` gets the revision of each edit but the last.
Result<void> edit(Store& store, const std::string& name, const RolloutOrder& order,
                  const std::function<Result<Edit>(const rollout::Keys&, const rollout::Snapshot&,
                                                   std::int64_t)>& make,
                  std::int64_t* counted = nullptr) {
  if (Result<void> good = session::check_part("the rollout's name", name); !good) return good;
  const rollout::Keys keys(name);
  for (int conflicts = 0; conflicts < kMostConflicts;) {
    const Result<TxnResult> read = session::commit(store, rollout::order_request(keys, order));
    if (!read) return read.error();
    const Result<rollout::Snapshot> snapshot =
        rollout::Snapshot::read(keys, order.host, *read, store.cluster_id());
    if (!snapshot) return snapshot.error();
    Result<Edit> made = make(keys, *snapshot, store.executor().wall_clock_ms());
    if (!made) return made.error();
    if (made->txn.success.empty()) return {};
    const Result<TxnResult> written = session::commit(store, std::move(made->txn));
    if (!written) return written.error();
    if (written->succeeded && made->is_last) return {};
    if (written->succeeded && counted != nullptr) *counted = written->revision;
    if (!written->succeeded) ++conflicts;
  }
  return Error{Errc::unavailable, name + " changes too often; nothing was done, try again"};
}

RolloutOrder with_local_zone(RolloutOrder order, const rollout::Snapshot& snapshot) {
  const bool keeps_zone = order.kind != RolloutOrder::Kind::start && snapshot.plan &&
                          snapshot.plan->terms.windows == order.plan.windows &&
                          snapshot.plan->terms.blackouts == order.plan.blackouts;
  if (order.kind <= RolloutOrder::Kind::set && order.local_zone.empty() && !keeps_zone) {
    order.local_zone = rollout::Windows::local_zone_name();
  }
  return order;
}

// Overdue hosts are counted first, so that the order applies to what a status has shown. In a full
// store, a deletion does without its one put.
Result<void> carry_out(Store& store, const std::string& name, const RolloutOrder& order,
                       bool is_store_full) {
  std::int64_t counted = 0;
  Result<void> done = edit(
      store, name, order,
      [&](const rollout::Keys& keys, const rollout::Snapshot& snapshot,
          std::int64_t now_ms) -> Result<Edit> {
        const std::int64_t revision = snapshot.order_revision();
        if (snapshot.plan && order.if_revision != 0 && revision != order.if_revision &&
            (revision > counted || snapshot.plan_revision > order.if_revision)) {
          return Error{Errc::mismatch, name + " has changed meanwhile: look at it again"};
        }
        const rollout::Holder* overdue = rollout::unsettled_holder(snapshot, now_ms);
        if (overdue != nullptr && order.kind != RolloutOrder::Kind::erase) {
          return settling(keys, snapshot, *overdue, now_ms);
        }
        Result<Txn> txn =
            rollout::order_txn(keys, snapshot, with_local_zone(order, snapshot), now_ms);
        if (!txn) return txn.error();
        if (is_store_full) txn->success.pop_back();
        return Edit{*std::move(txn)};
      },
      &counted);
  const bool is_forced =
      order.kind == RolloutOrder::Kind::erase && order.force && order.if_revision == 0;
  if (done || done.error().code != Errc::corrupt || !is_forced) return done;
  Txn txn = rollout::forced_erase_txn(rollout::Keys(name), store.executor().wall_clock_ms());
  if (is_store_full) txn.success.pop_back();
  const Result<TxnResult> erased = session::commit(store, std::move(txn));
  return erased ? Result<void>() : erased.error();
}

}  // namespace

Result<RolloutAdmission> Rollout::try_acquire(const RolloutRequest& request) const {
  return ask(*store_, name_, request, false, {.deadline = store_->executor().now() + kTryTimeout});
}

Result<RolloutAdmission> Rollout::acquire(const RolloutRequest& request,
                                          const RolloutWait& wait) const {
  return ask(*store_, name_, request, true, wait);
}

Result<void> Rollout::confirm(const RolloutPermit& permit, const RolloutWait& wait) const {
  return run_keeper(*store_, name_, permit, KeeperGoal::confirm, {}, wait);
}

Result<void> Rollout::keep(const RolloutPermit& permit, const RolloutWait& wait) const {
  return run_keeper(*store_, name_, permit, KeeperGoal::keep, {}, wait);
}

Result<void> Rollout::finish(const RolloutPermit& permit, const RolloutResult& result,
                             const RolloutWait& wait) const {
  return run_keeper(*store_, name_, permit, KeeperGoal::record, result, wait);
}

Result<bool> Rollout::release(const std::string& id) const {
  if (Result<void> good = session::check_part("the id", id); !good) return good.error();
  bool freed = false;
  const Result<void> done =
      edit(*store_, name_, {.kind = RolloutOrder::Kind::release, .host = id},
           [&freed](const rollout::Keys& keys, const rollout::Snapshot& snapshot,
                    std::int64_t now_ms) -> Result<Edit> {
             if (!snapshot.plan) return rollout::no_such_rollout(keys);
             const rollout::Holder* own = snapshot.own();
             freed = own != nullptr && own->machine.empty();
             if (!freed) return Edit{};
             if (own->is_late(now_ms) && !own->is_counted())
               return settling(keys, snapshot, *own, now_ms);
             rollout::Change change(keys, snapshot, now_ms);
             change.finish(*own, {});
             return Edit{change.txn()};
           });
  if (!done) return done.error();
  return freed;
}

Result<RolloutTerms> Rollout::terms() const {
  RolloutTerms terms;
  const Result<void> read = edit(
      *store_, name_, {.kind = RolloutOrder::Kind::start},
      [&terms](const rollout::Keys& keys, const rollout::Snapshot& snapshot,
               std::int64_t now_ms) -> Result<Edit> {
        if (!snapshot.plan) return rollout::no_such_rollout(keys);
        terms = {.plan = rollout::terms_of(snapshot),
                 .revision = snapshot.order_revision(),
                 .stopped = !rollout::failures_with_overdue(keys, snapshot, now_ms).stop.empty(),
                 .inherited = snapshot.plan->inherited,
                 .local_zone = snapshot.plan->local_zone};
        return Edit{};
      });
  if (!read) return read.error();
  return terms;
}

Result<void> Rollout::order(const RolloutOrder& order) const {
  if (auto good = rollout::check_order(order, store_->executor().wall_clock_ms()); !good) {
    return good;
  }
  Result<void> done = carry_out(*store_, name_, order, /*is_store_full=*/false);
  if (done || order.kind != RolloutOrder::Kind::erase || !machine::is_store_full(done.error())) {
    return done;
  }
  // etcd may have carried out the request that it has refused.
  done = carry_out(*store_, name_, order, /*is_store_full=*/true);
  return !done && done.error().code == Errc::not_found ? Result<void>() : done;
}

Result<void> Rollout::count_overdue() const {
  return edit(*store_, name_, {},
              [](const rollout::Keys& keys, const rollout::Snapshot& snapshot,
                 std::int64_t now_ms) -> Result<Edit> {
                const rollout::Holder* overdue = rollout::unsettled_holder(snapshot, now_ms);
                return overdue == nullptr ? Edit{} : settling(keys, snapshot, *overdue, now_ms);
              });
}

Result<std::vector<std::string>> Rollout::names(Store& store) {
  const std::string all(rollout::kAllRollouts);
  std::vector<std::string> names;
  for (std::string from = all;;) {
    const Result<GetResult> read = session::read(
        store, {.key = from, .range_end = prefix_end(all), .limit = 1, .keys_only = true});
    if (!read) return read.error();
    if (read->kvs.empty()) return names;
    const std::string& key = read->kvs.front().key;
    const std::size_t slash = key.find('/', all.size());
    if (slash == std::string::npos) {
      from = key + '\0';
      continue;
    }
    // A rollout that was deleted may have left some keys, which sort before the plan.
    const std::string root = key.substr(0, slash + 1);
    const rollout::Keys keys(rollout::Keys::id_in(all, key.substr(0, slash)));
    const bool ours = keys.root == root;
    if (ours && key == keys.plan) names.push_back(keys.name);
    from = ours && key < keys.plan ? keys.plan : prefix_end(root);
  }
}

}  // namespace conclave
