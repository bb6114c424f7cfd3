// Reads a Snapshot from the store. The declarations are in entries.h.
#include <algorithm>
#include <utility>
#include <variant>

#include "conclave/base/bytes.h"
#include "conclave/rollout/stored/entries.h"

namespace conclave::rollout {
namespace {

using session::Fields;

// Set `snapshot.plan` first. It is needed to ignore values that were stored under an earlier plan.
void take_entry(Snapshot& snapshot, const Keys& keys, const KeyValue& kv) {
  if (kv.key.starts_with(keys.holders)) {
    std::string id = Keys::id_in(keys.holders, kv.key);
    if (id == snapshot.id && snapshot.own() != nullptr) return;  // Already read as the oldest.
    snapshot.holders.push_back(Holder::decode(std::move(id), kv.value, kv.mod_revision));
  } else if (kv.key == keys.tally) {
    snapshot.tally = Tally::decode(kv.value, snapshot.round());
    snapshot.tally_revision = kv.mod_revision;
    snapshot.tally_value = kv.value;
  } else if (kv.key == keys.failures) {
    snapshot.failures = Failures::decode(kv.value, snapshot.round());
    snapshot.failures_revision = kv.mod_revision;
    snapshot.failures_value = kv.value;
  } else if (kv.key == keys.ended) {
    const Fields fields = Fields::of(kv.value);
    snapshot.ended_ms = fields.bounded_number("ended_ms");
    snapshot.soak_timer_ms = fields.bounded_number("timer_ms");
    snapshot.has_recheck_timer = fields.has("recheck_timer");
    snapshot.ended_revision = kv.mod_revision;
  } else if (kv.key == keys.restored) {
    snapshot.restored = Fields::of(kv.value).text("reason");
    snapshot.restored_revision = kv.mod_revision;
  } else if (kv.key == keys.deleted) {
    snapshot.deleted_round = Fields::of(kv.value).bounded_number("round");
    snapshot.deleted_revision = kv.mod_revision;
  } else if (kv.key.starts_with(keys.rechecks)) {
    const auto [id, is_new] = snapshot.rechecks.insert(Keys::id_in(keys.rechecks, kv.key));
    if (!is_new) return;
    Holder& owed = snapshot.owed_rechecks.emplace_back(Holder{.id = *id, .is_recheck = true});
    owed.overdue = Fields::of(kv.value).has("overdue");
    owed.mod_revision = kv.mod_revision;
  } else if (kv.key.starts_with(keys.list)) {
    snapshot.list += kv.value;
  } else if (snapshot.id.empty()) {
    return;
  } else if (kv.key.starts_with(keys.records)) {
    snapshot.record = Record::decode(kv.value, snapshot.round());
    snapshot.record_revision = kv.mod_revision;
  } else if (kv.key.starts_with(keys.serials)) {
    snapshot.latest_serial = Fields::of(kv.value).bounded_number("serial");
  } else if (kv.key.starts_with(keys.holds)) {
    snapshot.hold = kv.value;
  } else if (kv.key.starts_with(keys.notes)) {
    snapshot.noted_until_ms = session::decode_record<Waiter>(Fields::of(kv.value)).until_ms;
    snapshot.noted = true;
  } else if (kv.key.starts_with(keys.receipts)) {
    snapshot.receipt = true;
  }
}

std::string why_restored(const Snapshot& snapshot) {
  if (!snapshot.plan) return "";
  const std::uint64_t recorded = snapshot.plan->cluster.value_or(0);
  if (recorded == 0 || snapshot.cluster == 0 || recorded == snapshot.cluster)
    return snapshot.restored;
  return "the store was restored into another cluster, and may have forgotten a stop or a pause";
}

}  // namespace

const Holder* Snapshot::own() const {
  const auto found = std::ranges::find(holders, id, &Holder::id);
  return found == holders.end() ? nullptr : &*found;
}

Txn Snapshot::request(const Keys& keys, const std::string& id, const std::string& token,
                      bool is_brief) {
  Txn txn;
  const auto read = [&txn](std::string key, std::string end = "") {
    txn.success.emplace_back(Get{.key = std::move(key), .range_end = std::move(end)});
  };
  read(keys.deleted);
  if (token.empty() && !is_brief) {
    read(keys.shared, prefix_end(keys.shared));
  } else {
    for (const std::string& key : {keys.plan, keys.tally, keys.failures, keys.ended}) read(key);
    read(Keys::of(keys.holders, id));
    read(Keys::of(keys.deadline_timers, id));
  }
  if (is_brief) {
    for (const std::string& key : {keys.restored, keys.soak_timer, keys.recheck_timer}) read(key);
    for (const std::string& prefix : {keys.holders, keys.deadline_timers}) {
      txn.success.emplace_back(Get{prefix, prefix_end(prefix), /*limit=*/1, /*revision=*/0,
                                   SortOrder::ascending, SortTarget::create_revision});
    }
  }
  txn.success.emplace_back(token.empty()
                               ? Get{keys.rechecks, prefix_end(keys.rechecks), kRechecksNamed + 1}
                               : Get{keys.receipt(id, token)});
  if (id.empty()) return txn;
  read(Keys::of(keys.records, id));
  read(Keys::of(keys.serials, id));
  if (!token.empty()) return txn;
  read(Keys::of(keys.holds, id));
  read(Keys::of(keys.notes, id));
  read(Keys::of(keys.rechecks, id));
  read(list_part_of(keys.list, id));
  return txn;
}

Result<Snapshot> Snapshot::read(const Keys& keys, const std::string& id, const TxnResult& response,
                                machine::TimerWatch& timers, Instant now, std::uint64_t cluster) {
  Snapshot snapshot{.revision = response.revision, .id = id, .cluster = cluster};
  std::vector<const KeyValue*> entries;
  for (const OpResult& result : response.results) {
    const auto* got = std::get_if<GetResult>(&result);
    if (got == nullptr)
      return Error{Errc::corrupt, "the server's answer does not match the request"};
    for (const KeyValue& kv : got->kvs) entries.push_back(&kv);
    if (!got->more || got->kvs.empty()) continue;
    if (got->kvs[0].key.starts_with(keys.holders)) {
      snapshot.permit_count = got->count;
      snapshot.oldest_permit_revision = got->kvs[0].create_revision;
    }
    if (got->kvs[0].key.starts_with(keys.deadline_timers)) snapshot.timer_count = got->count;
  }
  for (const KeyValue* kv : entries) {
    if (kv->key != keys.plan) continue;
    snapshot.plan = StoredPlan::decode(kv->value);
    snapshot.plan_revision = kv->mod_revision;
    snapshot.plan_value = kv->value;
    if (!snapshot.plan) {
      return Error{Errc::corrupt, "the plan in " + keys.plan +
                                      " cannot be read: it is of a later release, or it is "
                                      "damaged and has to be deleted by force"};
    }
  }
  snapshot.holders.reserve(entries.size());
  std::vector<KeyValue> timer_keys;
  for (const KeyValue* kv : entries) {
    if (kv->key.starts_with(keys.timers)) timer_keys.push_back(*kv);
    take_entry(snapshot, keys, *kv);
  }
  timers.observe(timer_keys, now);
  for (Holder& holder : snapshot.holders) holder.timer_running = timers.is_running(holder.timer);
  snapshot.soak_timer_running = timers.is_running(keys.soak_timer);
  snapshot.recheck_timer_running = timers.is_running(keys.recheck_timer);
  snapshot.restored = why_restored(snapshot);
  return snapshot;
}

// Whether the store was restored from a backup. A restore can bump the store's revision, so also
// check whether the rollout's keys have older mod_revisions than at the last read.
bool RestoreDetector::has_gone_back(const Snapshot& snapshot) const {
  return snapshot.plan &&
         (snapshot.revision < revision_ ||
          std::max(snapshot.order_revision(), snapshot.tally_revision) < latest_change_);
}

std::optional<std::int64_t> RestoreDetector::lost_approval(const Snapshot& snapshot) {
  if (!snapshot.plan) return std::nullopt;
  if (has_gone_back(snapshot)) lost_approval_ = std::max(approval_, lost_approval_.value_or(0));
  revision_ = snapshot.revision;
  latest_change_ = std::max(snapshot.order_revision(), snapshot.tally_revision);
  approval_ = snapshot.plan->approval();
  if (!snapshot.restored.empty() || approval_ > lost_approval_) lost_approval_.reset();
  return lost_approval_;
}

}  // namespace conclave::rollout
