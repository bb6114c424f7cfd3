#include "conclave/rollout/orders/orders.h"

#include <algorithm>
#include <array>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/printing.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/spelling.h"
#include "conclave/rollout/orders/plan_change.h"
#include "conclave/rollout/rules/obstacles.h"
#include "conclave/rollout/stored/change.h"
#include "conclave/session/key_part.h"

namespace conclave::rollout {
namespace {

using OrderKind = RolloutOrder::Kind;

std::string event_of(OrderKind kind) {
  if (kind == OrderKind::start) return "plan";
  return std::string(kind == OrderKind::erase ? "delete" : enumerator_name(kind));
}

Error refused_order(std::string why) {
  return {Errc::refused, std::move(why)};
}

Result<Txn> erase_txn(const Keys& keys, const Snapshot& snapshot, bool force) {
  if (!snapshot.holders.empty() && !force) {
    return refused_order(snapshot.holders.front().id + " still holds a permit of " + keys.name +
                         ": wait for it, release it, or force the deletion");
  }
  Txn txn = forced_erase_txn(keys, std::max(snapshot.round(), snapshot.deleted_round));
  txn.compares = {modified_at(keys.plan, snapshot.plan_revision),
                  modified_at(keys.tally, snapshot.tally_revision)};
  return txn;
}

// Normalizes a plan, so that it compares equal to what terms_of() returns after it is stored.
RolloutPlan in_stored_form(RolloutPlan terms) {
  std::ranges::sort(terms.hosts, {}, &RolloutPlan::Host::id);
  if (!terms.hosts.empty()) terms.fleet = std::ssize(terms.hosts);
  return terms;
}

// Whether the store has lost the list of allowed hosts, and the new plan must still require one.
// After data loss, a host can write the plan back, but not the list. If the next change of settings
// took the missing list for "no list", every host would be allowed to upgrade.
bool awaits_lost_list(const Snapshot& snapshot, const RolloutOrder& order) {
  const bool builds_on_plan = order.kind == OrderKind::set || order.inherited;
  return builds_on_plan && !order.force && snapshot.plan && snapshot.plan->has_list &&
         snapshot.list.empty();
}

void store_terms(const Keys& keys, const Snapshot& snapshot, const RolloutOrder& order,
                 StoredPlan& plan, Change& change) {
  plan.terms = in_stored_form(order.plan);
  const std::vector<RolloutPlan::Host> hosts = std::exchange(plan.terms.hosts, {});
  if (plan.has_list && hosts.empty()) change.erase(keys.list, prefix_end(keys.list));
  plan.has_list = !hosts.empty() || awaits_lost_list(snapshot, order);
  for (auto& [key, value] : list_parts(keys.list, hosts)) change.put(key, std::move(value));
  if (!order.local_zone.empty()) plan.local_zone = order.local_zone;
}

Result<void> replace_terms(const Keys& keys, const Snapshot& snapshot, const RolloutOrder& order,
                           StoredPlan& plan, Change& change) {
  const RolloutPlan& terms = order.plan;
  if (terms.version != plan.terms.version || terms.canaries != plan.terms.canaries) {
    return refused_order(
        "the version and the canaries cannot be changed: skip a canary, or start "
        "another version");
  }
  if (soak_of(terms) != soak_of(plan.terms) && snapshot.tally.begun > 0) {
    change.start_soak(terms);
  } else if (terms.deadline != plan.terms.deadline ||
             terms.wave_sizes() != plan.terms.wave_sizes()) {
    change.start_recheck_deadline(terms);
  }
  if (plan.terms.recheck && !terms.recheck) change.erase(keys.rechecks, prefix_end(keys.rechecks));
  store_terms(keys, snapshot, order, plan, change);
  change.apply_budget(terms.failure_budget, "");
  return {};
}

// A skipped host may still be running its script, so it keeps the permit for now, and no other host
// starts. Only a permit that is pinned to a machine is kept, because only its host polls it.
void take_permit(Holder holder, const RolloutOrder& order, Change& change) {
  if (order.kind != OrderKind::skip || holder.machine.empty() || !holder.failure.empty())
    return change.free_permit(holder, RolloutHost::State::skipped, order.reason);
  if (!holder.is_skipped()) holder.token += Holder::kSkippedSuffix;
  holder.skip_reason = order.reason;
  change.write(holder);
}

Result<void> skip_host(const Snapshot& snapshot, const RolloutOrder& order, Change& change) {
  const Holder* own = snapshot.own();
  if (snapshot.plan.value().terms.is_standing()) {
    return refused_order("a standing plan has no version to skip: hold " + snapshot.id +
                         ", or release its permit");
  }
  if (snapshot.record.state == RolloutHost::State::done) {
    if (!snapshot.rechecks.contains(snapshot.id)) return refused_order(snapshot.id + " is done");
    change.waive_recheck();
    return {};
  }
  if (own != nullptr) take_permit(*own, order, change);
  if (own != nullptr && own->round == snapshot.round()) return {};
  Record record = snapshot.record;
  record.state = RolloutHost::State::skipped;
  record.reason = order.reason;
  change.write(snapshot.id, record);
  change.pass_canary(snapshot.id);
  // The host might be taking a permit right now. Make the host's transaction fail.
  change.cancel_admissions();
  return {};
}

Result<void> retire_host(const Keys& keys, const Snapshot& snapshot, RolloutOrder order,
                         Change& change) {
  for (const std::string& prefix : {keys.holds, keys.notes, keys.warnings, keys.reports,
                                    keys.postponements, keys.successes, keys.check_ins}) {
    change.erase(Keys::of(prefix, snapshot.id));
  }
  if (snapshot.own() == nullptr || !snapshot.own()->is_skipped())
    change.erase(Keys::of(keys.unrepaired, snapshot.id));  // Freeing a skipped permit writes it.
  if (snapshot.latest_serial != 0) {
    change.put(Keys::of(keys.serials, snapshot.id),
               formatted("serial={}\nretired=1\n", snapshot.latest_serial));
  }
  order.reason = std::string(kRetiredReason) + (order.reason.empty() ? "" : ": ") + order.reason;
  if (snapshot.plan.value().terms.is_standing()) {
    if (const Holder* own = snapshot.own()) change.free_permit(*own, RolloutHost::State::due, "");
    change.erase(Keys::of(keys.records, snapshot.id));
    return {};
  }
  if (snapshot.record.state != RolloutHost::State::done) return skip_host(snapshot, order, change);
  Record record = snapshot.record;
  record.reason = order.reason;
  change.write(snapshot.id, record);
  change.waive_recheck();
  return {};
}

Result<void> retry_host(const Snapshot& snapshot, Change& change) {
  using State = RolloutHost::State;
  if (const Holder* own = snapshot.own()) {
    if (own->is_skipped())
      return refused_order(snapshot.id + " is skipped; retry it when its script has ended");
    if (!own->is_counted()) return refused_order(snapshot.id + " is at work");
    Holder holder = *own;
    holder.overdue = false;
    holder.failure.clear();
    holder.output.clear();
    change.start_deadline(holder, snapshot.plan.value().terms.deadline);
    change.write(holder);
    return {};
  }
  Record record = snapshot.record;
  if (record.state == State::due) {
    return Error{Errc::not_found,
                 snapshot.id + " has neither failed nor been skipped, and is not done"};
  }
  record.state = State::due;
  record.reason = "to be tried again";
  record.former_hosts.clear();
  if (snapshot.record.state == State::done) {
    change.reopen(record);
  } else {
    change.write(snapshot.id, record);
  }
  return {};
}

// Hosts that detect a restore from a backup pause the rollout through a separate key, which old
// releases ignore. Moves that pause into the plan, where every release obeys it.
void adopt_restore(const Keys& keys, const Snapshot& snapshot, StoredPlan& plan, Change& change) {
  if (snapshot.restored_revision != 0) change.erase(keys.restored);
  if (!snapshot.restored.empty() && !std::exchange(plan.paused, true)) {
    plan.pause_reason = snapshot.restored;
  }
  if (snapshot.cluster != 0 || !plan.cluster) plan.cluster = snapshot.cluster;
}

Result<void> apply_order(const Keys& keys, const Snapshot& snapshot, const RolloutOrder& order,
                         std::int64_t now_ms, StoredPlan& plan, Change& change) {
  switch (order.kind) {
    case OrderKind::start:
      if (!plan.aborted) {
        return refused_order(keys.name + " runs already with other settings: change them with set");
      }
      plan.aborted = false;
      return replace_terms(keys, snapshot, order, plan, change);
    case OrderKind::set:
      return replace_terms(keys, snapshot, order, plan, change);
    case OrderKind::pause:
      plan.paused = true;
      plan.pause_reason = order.reason;
      break;
    case OrderKind::resume:
      plan.paused = false;
      plan.resumed_ms = std::max(now_ms, plan.approval() + 1);
      break;
    case OrderKind::forgive:
      change.forgive();
      change.erase(keys.warnings, prefix_end(keys.warnings));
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
      return retry_host(snapshot, change);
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
    case OrderKind::retire:
      return retire_host(keys, snapshot, order, change);
    case OrderKind::erase:
      break;
  }
  return {};
}

}  // namespace

Txn silent_host_txn(const Keys& keys, const Snapshot& snapshot, std::int64_t now_ms) {
  const Holder* own = snapshot.own();
  if (own == nullptr || !snapshot.plan || !own->is_skipped() || own->stopping) return {};
  Change change(keys, snapshot, now_ms);
  change.free_skipped_permit(*own);
  return change.txn();
}

// Each permit has a marker key (its receipt), which is not deleted here. The receipt tells a host
// that its permit was revoked rather than lost, even if a full store refused the put below.
Txn forced_erase_txn(const Keys& keys, std::int64_t round) {
  Txn txn;
  txn.success = {Delete{.key = keys.root, .range_end = keys.deleted},
                 Delete{.key = prefix_end(keys.receipts), .range_end = prefix_end(keys.root)},
                 Put{.key = keys.deleted, .value = "round=" + std::to_string(round) + "\n"}};
  return txn;
}

std::string nearest_name(const std::string& text, const std::vector<std::string>& ids) {
  // Names that differ only by a domain count as the closest match.
  const auto distance = [&text](const std::string& id) {
    const bool is_same = id.starts_with(text + ".") || text.starts_with(id + ".");
    return is_same ? std::size_t{0} : edit_distance(text.substr(0, 256), id);
  };
  return ids.empty() ? "" : "; the nearest name is " + std::ranges::min(ids, {}, distance);
}

Txn order_request(const Keys& keys, const RolloutOrder& order, bool is_brief) {
  Txn txn = Snapshot::request(keys, order.host, "", is_brief);
  if (has_plan(order)) {
    txn.success.emplace_back(Get{.key = keys.list, .range_end = prefix_end(keys.list)});
  }
  return txn;
}

RolloutPlan terms_of(const Snapshot& snapshot) {
  RolloutPlan terms = snapshot.plan.value().terms;
  if (snapshot.plan.value().has_list) terms.hosts = listed_hosts(snapshot.list);
  return terms;
}

Result<void> check_order(const RolloutOrder& order, std::int64_t now_ms) {
  if (!order.reason.empty()) {
    if (Result<void> good = session::check_part("the reason", order.reason); !good) return good;
  }
  using enum RolloutOrder::Kind;
  constexpr std::array kTakeAHost{hold, unhold, skip, retry, release, retire};
  if (std::ranges::count(kTakeAHost, order.kind) != 0) {
    return session::check_part("the host", order.host);
  }
  if (!order.host.empty()) return Error{Errc::invalid_argument, "this action takes no host"};
  return has_plan(order) ? order.plan.check(now_ms) : Result<void>();
}

Result<Txn> order_txn(const Keys& keys, const Snapshot& snapshot, const RolloutOrder& order,
                      std::int64_t now_ms) {
  const bool starts = order.kind == OrderKind::start;
  if (!snapshot.plan && order.kind == OrderKind::erase)
    return Error{Errc::not_found, "there is no rollout " + keys.name};
  if (!snapshot.plan && !starts) return no_such_rollout(keys);
  if (order.kind == OrderKind::erase) return erase_txn(keys, snapshot, order.force);
  StoredPlan plan = snapshot.plan.value_or(StoredPlan{});
  if (starts && snapshot.plan && !plan.aborted &&
      terms_of(snapshot) == in_stored_form(order.plan)) {
    return Txn{};
  }
  // Refuse what is probably a forgotten --version. Under a plan without a version, every host would
  // upgrade again on each run, and there would be no waves.
  if (starts && order.plan.is_standing() && !plan.terms.is_standing() && !plan.aborted) {
    return refused_order(
        keys.name + " has the version " + plan.terms.version +
        ": name the next one, change settings with set, or abort it before a standing plan");
  }
  Change change(keys, snapshot, now_ms);
  adopt_restore(keys, snapshot, plan, change);
  if (starts && (!snapshot.plan || plan.terms.version != order.plan.version)) {
    store_terms(keys, snapshot, order, plan, change);
    plan.round = std::max({now_ms, plan.approval() + 1, snapshot.deleted_round + 1});
    plan.inherited = order.inherited;
    plan.aborted = false;
    for (const std::string& prefix : {keys.rechecks, keys.records, keys.notes, keys.warnings,
                                      keys.reports, keys.postponements, keys.needs}) {
      change.erase(prefix, prefix_end(prefix));
    }
    change.erase(keys.failures);
  } else if (auto applied = apply_order(keys, snapshot, order, now_ms, plan, change); !applied) {
    return applied.error();
  }
  // Always rewrite the plan. That wakes the first waiting host, and keeps any host from taking a
  // permit on the basis of a read from before this command.
  change.write(plan);
  change.announce({event_of(order.kind), order.host, plan.terms.version, order.reason});
  Txn txn = change.txn();
  txn.compares.push_back(modified_at(keys.restored, snapshot.restored_revision));
  // When creating a plan, fail if another plan was created and deleted since our read. The deleted
  // plan's id may be as high as ours, and hosts would then treat our plan as deleted too.
  if (!snapshot.plan) txn.compares.push_back(modified_at(keys.deleted, snapshot.deleted_revision));
  // Fail if the failure count has changed since our read. A command with `if_revision` requires
  // this check. Also, `start` and `set` have checked their failure limit against the count that we
  // read.
  if (order.if_revision != 0 || has_plan(order)) {
    txn.compares.push_back(modified_at(keys.failures, snapshot.failures_revision));
  }
  return txn;
}

}  // namespace conclave::rollout
