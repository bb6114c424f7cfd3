#include "conclave/registry/following/missing_instances.h"

#include <algorithm>
#include <chrono>

namespace conclave::registry {

void MissingInstances::add(Missing missing, std::int64_t available) {
  const std::string id = missing.instance.id;
  missing.expected = available + count() + left_;
  expected_.insert(missing.expected);
  not_kept_.insert(id);
  by_id_.emplace(id, std::move(missing));
}

void MissingInstances::remove(const std::string& id) {
  const Missing& missing = by_id_.at(id);
  expected_.erase(expected_.find(missing.expected));
  not_kept_.erase(id);
  by_id_.erase(id);
}

void MissingInstances::one_has_left() {
  // Never let expected() fall below count(), even if one instance leaves and returns repeatedly.
  if (expected() > count()) ++left_;
}

void MissingInstances::note_view(const std::string& id, Instant now) {
  // One fault makes leases expire within one TTL of each other, so an instance that was dropped
  // earlier died of another cause. A key does not show its TTL, so we assume the default.
  constexpr Duration kRevivalTime = std::chrono::seconds(10);
  const auto found = by_id_.find(id);
  if (found == by_id_.end()) return;
  Instant& dropped_at = found->second.dropped_at;
  dropped_at = std::min(dropped_at, now);
  if (is_kept(id) && now <= dropped_at + kRevivalTime) dropped_at = Instant::max();
}

const MissingInstances::Missing* MissingInstances::find(const std::string& id) const {
  const auto found = by_id_.find(id);
  return found == by_id_.end() ? nullptr : &found->second;
}

std::int64_t MissingInstances::expected() const {
  return expected_.empty() ? 0 : std::max(*expected_.rbegin() - left_, count());
}

}  // namespace conclave::registry
