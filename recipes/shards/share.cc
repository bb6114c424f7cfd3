#include "conclave/shards/share.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "conclave/shards/assignment.h"

namespace conclave::shards {

Share::Share(std::string id, std::int64_t shards, Duration absence_max)
    : id_(std::move(id)), shards_(shards), absence_max_(absence_max) {}

void Share::set_members(Instant now, const std::map<std::string, std::string>& names) {
  // Shards are assigned by name, so that a member gets the same shards after a restart. If several
  // members have the same name, all but the first get their id appended to the name.
  std::map<std::string, std::string> members;
  for (const auto& [id, name] : names) {
    if (!members.emplace(name, id).second) members.emplace((name + "/").append(id), id);
  }
  if (members == ids_by_name_) return;
  for (const auto& [name, id] : ids_by_name_) {
    if (!members.contains(name)) absent_until_[name] = now + absence_max_;
  }
  std::erase_if(absent_until_, [&](const auto& one) { return members.contains(one.first); });
  ids_by_name_ = std::move(members);
  assigned_ = shards_among(ids_by_name_);
  plan_for_return();
}

void Share::on_timer(Instant now) {
  if (std::erase_if(absent_until_, [now](const auto& one) { return now >= one.second; }) > 0) {
    plan_for_return();
  }
}

Instant Share::timer() const {
  Instant first = Instant::max();
  for (const auto& [name, until] : absent_until_) first = std::min(first, until);
  return first;
}

void Share::plan_for_return() {
  after_return_.clear();
  if (absent_until_.empty()) return;
  std::map<std::string, std::string> all = ids_by_name_;
  for (const auto& [name, until] : absent_until_) all.emplace(name, "");
  after_return_ = shards_among(all);
}

std::set<std::int64_t> Share::shards_among(
    const std::map<std::string, std::string>& members) const {
  std::vector<std::string> names;
  std::size_t own = members.size();
  for (const auto& [name, id] : members) {
    if (id == id_) own = names.size();
    names.push_back(name);
  }
  std::set<std::int64_t> shards;
  if (own == members.size()) return shards;
  const std::vector<std::size_t> owners = assign(names, static_cast<std::size_t>(shards_));
  for (std::size_t shard = 0; shard < owners.size(); ++shard) {
    if (owners[shard] == own) shards.insert(shards.end(), static_cast<std::int64_t>(shard));
  }
  return shards;
}

}  // namespace conclave::shards
