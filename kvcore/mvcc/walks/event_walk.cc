#include "conclave/mvcc/walks/event_walk.h"

#include <utility>

#include "conclave/mvcc/event_encoding.h"

namespace conclave::mvcc {

bool EventWalk::step(WalkBudget& budget, EncodedEvents& encoded) {
  if (!has_found_all_ && !find(budget)) return false;
  has_found_all_ = true;
  for (; !groups_.empty(); groups_.erase(groups_.begin())) {
    auto& [number, group] = *groups_.begin();
    for (std::size_t i = 0; i < kGroupSize; ++i) {
      if (!group.wanted[i]) continue;
      if (store_->failure_) return true;
      if (budget.spent()) return false;
      group.wanted.reset(i);
      // If this revision is compacted, a put that the same revision overwrote has been removed.
      if (group.replaced[i] && !group.deletions[i] && store_->compacted_ >= revision_) continue;
      const Revision change{revision_, static_cast<std::int64_t>(number * kGroupSize + i)};
      encode(change, group.deletions[i], budget, encoded);
    }
  }
  return true;
}

bool EventWalk::find(WalkBudget& budget) {
  std::optional<std::string> stopped_at;
  const auto may_look = [&](std::string_view key) {
    if (budget.spent()) stopped_at = key;
    budget.take(1);
    return !stopped_at;
  };
  const auto on_key = [&](std::string_view key, const KeyEntry& entry) {
    if (!may_look(key)) return false;
    note_changes(entry);
    return true;
  };
  const auto on_unchanged_block = [&](std::string_view first_key, std::size_t) {
    return may_look(first_key) ? KeyTree::Next::skip : KeyTree::Next::stop;
  };
  const KeyRange range(next_key_ ? *next_key_ : spec_.key, spec_.range_end);
  store_->index_.visit_at(revision_ - 1, range, on_key, on_unchanged_block);
  next_key_ = std::move(stopped_at);
  return !next_key_;
}

void EventWalk::note_changes(const KeyEntry& entry) {
  bool is_replaced = false;
  for (auto version = entry.last_before({revision_ + 1, 0});
       version && version->modified.main == revision_;
       version = entry.last_before(version->modified), is_replaced = true) {
    if (version->is_deletion() ? spec_.no_delete : spec_.no_put) continue;
    const auto sub = static_cast<std::size_t>(version->modified.sub);
    Group& group = groups_[sub / kGroupSize];
    group.wanted.set(sub % kGroupSize);
    group.deletions.set(sub % kGroupSize, version->is_deletion());
    group.replaced.set(sub % kGroupSize, is_replaced);
  }
}

void EventWalk::encode(Revision change, bool deletion, WalkBudget& budget,
                       EncodedEvents& encoded) const {
  mvccpb::Event event;
  if (!store_->read_record(change, *event.mutable_kv(), deletion)) return;
  if (deletion) {
    event.set_type(mvccpb::Event::DELETE);
    event.mutable_kv()->set_mod_revision(revision_);
  }
  const std::size_t bytes_before = encoded.bytes.size();
  encode_event(event, spec_.prev_kv, *store_, encoded);
  budget.take((spec_.prev_kv ? 2 : 1) * WalkBudget::kWorkOfValue,
              encoded.bytes.size() - bytes_before);
}

}  // namespace conclave::mvcc
