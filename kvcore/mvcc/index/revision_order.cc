#include "conclave/mvcc/index/revision_order.h"

#include <algorithm>
#include <numeric>
#include <utility>

namespace conclave::mvcc {
namespace {

auto rank_in(RevisionOrder::Slots slots, RevisionOrder::By by) {
  return [slots, by](std::size_t slot) { return RevisionOrder::rank(*slots[slot].entry, by); };
}

}  // namespace

RevisionOrder::RevisionOrder(Slots slots) {
  for (const By by : {By::create, By::mod}) {
    std::vector<SlotNumber>& order = orders_[std::to_underlying(by)].slots;
    order.resize(slots.size());
    std::iota(order.begin(), order.end(), SlotNumber{0});
    // Most keys are written once, so the order by create revision is often correct here too.
    if (by == By::mod) order = orders_.front().slots;
    const auto rank_of = rank_in(slots, by);
    if (!std::ranges::is_sorted(order, {}, rank_of)) std::ranges::sort(order, {}, rank_of);
  }
  note_bounds(slots);
}

void RevisionOrder::make_room(std::size_t slot) {
  for (Order& order : orders_) {
    for (SlotNumber& each : order.slots)
      each = static_cast<SlotNumber>(each + (each >= slot ? 1 : 0));
  }
}

void RevisionOrder::changed(Slots slots, std::size_t slot) {
  const auto number = static_cast<SlotNumber>(slot);
  for (const By by : {By::create, By::mod}) {
    std::vector<SlotNumber>& order = orders_[std::to_underlying(by)].slots;
    const auto rank_of = rank_in(slots, by);
    std::erase(order, number);
    order.insert(std::ranges::upper_bound(order, rank_of(slot), {}, rank_of), number);
  }
  note_bounds(slots);
}

void RevisionOrder::note_bounds(Slots slots) {
  for (const By by : {By::create, By::mod}) {
    Order& order = orders_[std::to_underlying(by)];
    const auto rank_of = rank_in(slots, by);
    const auto first = std::ranges::lower_bound(order.slots, 0, {}, rank_of);
    deleted_ = static_cast<std::size_t>(first - order.slots.begin());
    order.highest = rank_of(order.slots.back());
    order.lowest = first != order.slots.end() ? rank_of(*first) : order.highest;
  }
}

std::span<const RevisionOrder::SlotNumber> RevisionOrder::between(Slots slots, By by,
                                                                  std::int64_t min,
                                                                  std::int64_t max) const {
  const Order& order = orders_[std::to_underlying(by)];
  if (order.highest < min || order.lowest > max) return {};
  const auto rank_of = rank_in(slots, by);
  auto first = order.slots.begin() + static_cast<std::ptrdiff_t>(deleted_);
  auto last = order.slots.end();
  if (order.lowest < min) first = std::ranges::lower_bound(first, last, min, {}, rank_of);
  if (order.highest > max) last = std::ranges::upper_bound(first, last, max, {}, rank_of);
  return {first, last};
}

}  // namespace conclave::mvcc
