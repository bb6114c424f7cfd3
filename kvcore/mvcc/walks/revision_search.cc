#include "conclave/mvcc/walks/revision_search.h"

#include <algorithm>
#include <limits>
#include <utility>

namespace conclave::mvcc {

RevisionSearch::RevisionSearch(const etcdserverpb::RangeRequest& request, std::int64_t revision,
                               WalkBudget& budget, Visit visit)
    : revision_(revision), budget_(&budget), visit_(std::move(visit)) {
  using Request = etcdserverpb::RangeRequest;
  // finish() cannot be interrupted, so it must not have to find many keys.
  constexpr std::int64_t kLimitMax = 4096;
  const bool filters_create =
      request.min_create_revision() != 0 || request.max_create_revision() != 0;
  const bool filters_mod = request.min_mod_revision() != 0 || request.max_mod_revision() != 0;
  const bool sorts_by_one = (request.sort_target() == Request::CREATE && !filters_mod) ||
                            (request.sort_target() == Request::MOD && !filters_create);
  const bool is_limited = request.limit() > 0 && request.limit() <= kLimitMax;
  // One key beyond the limit shows whether there are more.
  if (sorts_by_one && is_limited && request.sort_order() != Request::NONE) {
    wanted_ = request.limit() + 1;
  }
  const bool by_create = wanted_ > 0 ? request.sort_target() == Request::CREATE : filters_create;
  by_ = by_create ? RevisionOrder::By::create : RevisionOrder::By::mod;
  min_ = by_create ? request.min_create_revision() : request.min_mod_revision();
  max_ = by_create ? request.max_create_revision() : request.max_mod_revision();
  if (max_ == 0) max_ = std::numeric_limits<std::int64_t>::max();
  descends_ = request.sort_order() == Request::DESCEND;
  filters_ = filters_create || filters_mod;
}

bool RevisionSearch::take(const KeyTree::Block& block) {
  // Sorting a block with fewer keys than this would cost more than it saves.
  constexpr std::size_t kKeysMin = 32;
  constexpr std::size_t kWorkOfSorting = 2;  // for each key
  if ((wanted_ == 0 && !filters_) || budget_->spent()) return false;
  if (!block.order) {
    if (block.existing.count() < kKeysMin) return false;
    block.order = std::make_unique<RevisionOrder>(block.slots);
    budget_->take(kWorkOfSorting * block.slots.size());
  }
  const auto passing = block.order->between(block.slots, by_, min_, max_);
  const bool has_changed = block.newest_revision > revision_;
  // Without a sort, the caller needs the keys in their own order.
  if (wanted_ == 0 && (has_changed || !passing.empty())) return false;
  budget_->take(1);
  unvisited_ += static_cast<std::int64_t>(block.existing.count());
  push({0, block.slots, passing});
  if (!has_changed) return true;
  // `order` has only the newest versions, so visit each key that changed after `revision_`.
  for (const auto slot : block.order->deleted()) {
    if (block.slots[slot].entry->head().modified.main <= revision_) break;
    visit(*block.slots[slot].entry);
  }
  for (const auto slot : block.order->between(block.slots, RevisionOrder::By::mod, revision_ + 1,
                                              block.newest_revision)) {
    visit(*block.slots[slot].entry);
  }
  return true;
}

std::int64_t RevisionSearch::finish() {
  // Keys of equal revision are sorted by name later, so visit all keys of the last revision.
  std::int64_t last = 0;
  while (!heap_.empty() && (wanted_ > 0 || heap_.front().position == last)) {
    std::ranges::pop_heap(heap_, std::greater(), &Candidates::position);
    const auto [position, slots, rest] = heap_.back();
    const KeyEntry& entry = next_of(heap_.back());
    heap_.pop_back();
    push({0, slots, rest.subspan(descends_ ? 0 : 1, rest.size() - 1)});
    if (entry.head().modified.main > revision_) continue;  // take() has visited it
    last = position;
    --wanted_;
    visit(entry);
  }
  return unvisited_;
}

void RevisionSearch::visit(const KeyEntry& entry) {
  if (entry.is_live()) --unvisited_;
  budget_->take(1);
  visit_(entry);
}

const KeyEntry& RevisionSearch::next_of(const Candidates& candidates) const {
  return *candidates.slots[descends_ ? candidates.rest.back() : candidates.rest.front()].entry;
}

void RevisionSearch::push(Candidates candidates) {
  if (candidates.rest.empty()) return;
  const std::int64_t rank = RevisionOrder::rank(next_of(candidates), by_);
  candidates.position = descends_ ? -rank : rank;
  heap_.push_back(candidates);
  std::ranges::push_heap(heap_, std::greater(), &Candidates::position);
}

}  // namespace conclave::mvcc
