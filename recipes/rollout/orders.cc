#include "conclave/rollout/orders.h"

#include <algorithm>
#include <array>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/rollout/change.h"
#include "conclave/rollout/planted_bugs.h"
#include "conclave/session/key_part.h"

namespace conclave::rollout {
namespace {

using OrderKind = RolloutOrder::Kind;

// In the order of RolloutOrder::Kind.
constexpr std::array<const char*, 12> kOrderEvents{"plan",    "set",     "pause",  "resume",
                                                   "forgive", "hold",    "unhold", "skip",
                                                   "retry",   "release", "abort",  "delete"};

Error does_not_fit(std::string why) {
  return {Errc::refused, std::move(why)};
}

Result<Txn> erase_txn(const Keys& keys, const Snapshot& snapshot, bool force) {
  if (!snapshot.holders.empty() && !force) {
    return does_not_fit(snapshot.holders.front().id + " still holds a permit of " + keys.name +
                        ": wait for it, release it, or force the deletion");
  }
  Txn txn = forced_erase_txn(keys);
  txn.compares = {modified_at(keys.plan, snapshot.plan_revision),
                  modified_at(keys.tally, snapshot.tally_revision)};
  return txn;
}

Result<void> replace_terms(StoredPlan& plan, const RolloutPlan& terms, Change& change) {
  if (terms.version != plan.terms.version || terms.canaries != plan.terms.canaries) {
    return does_not_fit(
        "the version and the canaries cannot be changed: skip a canary, or start "
        "another version");
  }
  plan.terms = terms;
  change.apply_budget(terms.failure_budget, "");
  return {};
}

Result<void> skip_host(const Snapshot& snapshot, const RolloutOrder& order, Change& change) {
  const Holder* own = snapshot.own();
  if (snapshot.plan.value().terms.is_standing()) {
    return does_not_fit("a standing plan has no version to skip: hold " + snapshot.id +
                        ", or release its permit");
  }
  if (snapshot.record.state == RolloutHost::State::done)
    return does_not_fit(snapshot.id + " is done");
  if (own != nullptr) change.free_permit(*own, RolloutHost::State::skipped, order.reason);
  if (own != nullptr && own->round == snapshot.round()) return {};
  Record record = snapshot.record;
  record.state = RolloutHost::State::skipped;
  record.reason = order.reason;
  change.write(snapshot.id, record);
  change.pass_canary(snapshot.id);
  // The host may be admitted just now.
  change.fence();
  return {};
}

Result<void> retry_host(const Snapshot& snapshot, std::int64_t now_ms, Change& change) {
  using State = RolloutHost::State;
  if (const Holder* own = snapshot.own()) {
    if (!own->is_counted()) return does_not_fit(snapshot.id + " is at work");
    const std::int64_t time_ms = snapshot.plan.value().terms.deadline.count();
    Holder holder = *own;
    holder.overdue = false;
    holder.failure.clear();
    holder.deadline_ms = time_ms == 0 ? 0 : now_ms + time_ms;
    change.write(holder);
    return {};
  }
  Record record = snapshot.record;
  if (record.state == State::done) return does_not_fit(snapshot.id + " is done");
  if (record.state == State::due) {
    return Error{Errc::not_found, snapshot.id + " has neither failed nor been skipped"};
  }
  record.state = State::due;
  record.reason = "to be tried again";
  change.write(snapshot.id, record);
  return {};
}

Result<void> apply_order(const Keys& keys, const Snapshot& snapshot, const RolloutOrder& order,
                         std::int64_t now_ms, StoredPlan& plan, Change& change) {
  switch (order.kind) {
    case OrderKind::start:
      if (!plan.aborted) {
        return does_not_fit(keys.name + " runs already with other terms: change them with set");
      }
      plan.aborted = false;
      return replace_terms(plan, order.plan, change);
    case OrderKind::set:
      return replace_terms(plan, order.plan, change);
    case OrderKind::pause:
      plan.paused = true;
      plan.pause_reason = order.reason;
      break;
    case OrderKind::resume:
      plan.paused = false;
      if (CONCLAVE_PLANTED(resume_forgives)) change.failures() = {};
      break;
    case OrderKind::forgive:
      change.failures() = {};
      break;
    case OrderKind::hold:
      change.put(Keys::of(keys.holds, snapshot.id), order.reason);
      break;
    case OrderKind::unhold:
      if (!snapshot.hold) return Error{Errc::not_found, snapshot.id + " is not held"};
      change.erase(Keys::of(keys.holds, snapshot.id));
      break;
    case OrderKind::skip:
      return skip_host(snapshot, order, change);
    case OrderKind::retry:
      return retry_host(snapshot, now_ms, change);
    case OrderKind::release:
      if (snapshot.own() == nullptr)
        return Error{Errc::not_found, snapshot.id + " holds no permit"};
      change.free_permit(*snapshot.own(), RolloutHost::State::failed,
                         order.reason.empty() ? "released by an operator" : order.reason);
      break;
    case OrderKind::abort:
      plan.aborted = true;
      plan.abort_reason = order.reason;
      break;
    case OrderKind::erase:
      break;
  }
  return {};
}

}  // namespace

// It only deletes, so that a full store takes it. Receipts stay: without its receipt, a host whose
// permit was taken away would put the rollout back.
Txn forced_erase_txn(const Keys& keys) {
  Txn txn;
  txn.success = {Delete{.key = keys.root, .range_end = keys.receipts},
                 Delete{.key = prefix_end(keys.receipts), .range_end = prefix_end(keys.root)}};
  return txn;
}

Result<void> check_order(const RolloutOrder& order, std::int64_t now_ms) {
  if (!order.reason.empty()) {
    if (Result<void> good = session::check_part("the reason", order.reason); !good) return good;
  }
  if (order.kind >= OrderKind::hold && order.kind <= OrderKind::release) {
    return session::check_part("the host", order.host);
  }
  if (!order.host.empty()) return Error{Errc::invalid_argument, "this action takes no host"};
  return order.kind <= OrderKind::set ? order.plan.check(now_ms) : Result<void>();
}

Result<Txn> order_txn(const Keys& keys, const Snapshot& snapshot, const RolloutOrder& order,
                      std::int64_t now_ms) {
  const bool starts = order.kind == OrderKind::start;
  if (!snapshot.plan && !starts) return no_such_rollout(keys);
  if (order.kind == OrderKind::erase) return erase_txn(keys, snapshot, order.force);
  StoredPlan plan = snapshot.plan.value_or(StoredPlan{});
  if (starts && snapshot.plan && !plan.aborted && plan.terms == order.plan) return Txn{};
  // A forgotten version would make every host run again at each of its timers, without a wave.
  if (starts && order.plan.is_standing() && !plan.terms.is_standing() && !plan.aborted) {
    return does_not_fit(keys.name + " has the version " + plan.terms.version +
                        ": name the next one, change terms with set, or abort it before a "
                        "standing plan");
  }
  Change change(keys, snapshot, now_ms);
  if (starts && (!snapshot.plan || plan.terms.version != order.plan.version)) {
    plan.terms = order.plan;
    plan.round = std::max(now_ms, plan.round + 1);
    plan.aborted = false;
    change.erase(keys.records, prefix_end(keys.records));
    change.erase(keys.notes, prefix_end(keys.notes));
    change.erase(keys.failures);
  } else if (auto applied = apply_order(keys, snapshot, order, now_ms, plan, change); !applied) {
    return applied.error();
  }
  // Admissions compare the plan, and waiting hosts watch it.
  change.write(plan);
  change.announce({kOrderEvents.at(static_cast<std::size_t>(order.kind)), order.host,
                   plan.terms.version, order.reason});
  Txn txn = change.txn();
  // A new budget was held against the failures of the snapshot.
  if (order.if_revision != 0 || order.kind <= OrderKind::set) {
    txn.compares.push_back(modified_at(keys.failures, snapshot.failures_revision));
  }
  return txn;
}

}  // namespace conclave::rollout
