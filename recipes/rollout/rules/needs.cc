#include "conclave/rollout/rules/needs.h"

#include <algorithm>
#include <variant>

#include "conclave/base/bytes.h"
#include "conclave/rollout/rules/obstacles.h"

namespace conclave::rollout {

void Needs::Need::describe(session::FieldCodec& codec) {
  codec.if_set("group", group);
  codec.always("round", round);
  codec.always("after", after);
}

void Needs::request(const Keys& keys, Txn& txn) {
  txn.success.emplace_back(Get{.key = keys.needs, .range_end = prefix_end(keys.needs)});
}

Needs Needs::read(const Keys& keys, const Snapshot& snapshot, const TxnResult& response) {
  Needs needs;
  needs.id_ = snapshot.id;
  needs.round_ = snapshot.round();
  needs.after_ = std::max(snapshot.plan_revision, snapshot.ended_revision);
  for (const OpResult& result : response.results) {
    for (const KeyValue& kv : std::get<GetResult>(result).kvs) {
      if (!kv.key.starts_with(keys.needs)) continue;
      const auto need = session::decode_record<Need>(session::Fields::of(kv.value));
      if (need.round == needs.round_) needs.by_host_[Keys::id_in(keys.needs, kv.key)] = need;
    }
  }
  needs.are_canaries_stuck_ = std::ranges::none_of(snapshot.holders, [&](const Holder& holder) {
    return holder.round == needs.round_ && !holder.is_counted();
  });
  for (const std::string& id : canaries_due(snapshot)) {
    const auto need = needs.by_host_.find(id);
    if (need == needs.by_host_.end() || need->second.group.empty())
      needs.are_canaries_stuck_ = false;
  }
  return needs;
}

bool Needs::call_for_anybody() const {
  const auto is_current = [this](const auto& entry) { return entry.second.after == after_; };
  return are_canaries_stuck_ && std::ranges::any_of(by_host_, is_current);
}

bool Needs::call_for(const std::set<std::string>& groups) const {
  return are_canaries_stuck_ && std::ranges::any_of(by_host_, [&](const auto& entry) {
           const Need& need = entry.second;
           return entry.first != id_ && need.after == after_ && groups.contains(need.group);
         });
}

std::optional<std::string> Needs::update(const std::string& group) const {
  const auto stored = by_host_.find(id_);
  if (stored != by_host_.end() && stored->second == current(group)) return std::nullopt;
  return session::encode_record(current(group));
}

}  // namespace conclave::rollout
