#include "conclave/registry/following/missing_instances.h"

#include <algorithm>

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

const MissingInstances::Missing* MissingInstances::find(const std::string& id) const {
  const auto found = by_id_.find(id);
  return found == by_id_.end() ? nullptr : &found->second;
}

std::int64_t MissingInstances::expected() const {
  return expected_.empty() ? 0 : std::max(*expected_.rbegin() - left_, count());
}

}  // namespace conclave::registry
