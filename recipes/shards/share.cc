#include "conclave/shards/share.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "conclave/shards/assignment.h"
#include "conclave/shards/planted_bugs.h"

namespace conclave::shards {

Share::Share(std::string id, std::int64_t shards, Duration absence_max)
    : id_(std::move(id)), shards_(shards), absence_max_(absence_max) {}

void Share::set_members(Instant now, const std::map<std::string, std::string>& names) {
  // A member is ranked by its name, so that it has the same shards after a restart. If several have
  // one name, all but the first are ranked by name and id.
  std::map<std::string, std::string> members;
  for (const auto& [id, name] : names) {
    if (!members.emplace(name, id).second) members.emplace((name + "/").append(id), id);
  }
  if (members == members_) return;
  for (const auto& [name, id] : members_) {
    if (!members.contains(name)) absent_[name] = now + absence_max_;
  }
  std::erase_if(absent_, [&](const auto& one) { return members.contains(one.first); });
  members_ = std::move(members);
  assigned_ = shards_among(members_);
  look_ahead();
}

void Share::on_timer(Instant now) {
  if (std::erase_if(absent_, [now](const auto& one) { return now >= one.second; }) > 0) {
    look_ahead();
  }
}

Instant Share::timer() const {
  Instant first = Instant::max();
  for (const auto& [name, until] : absent_) first = std::min(first, until);
  return first;
}

void Share::look_ahead() {
  after_return_.clear();
  if (absent_.empty() || CONCLAVE_PLANTED(expect_nobody_back)) return;
  std::map<std::string, std::string> all = members_;
  for (const auto& [name, until] : absent_) all.emplace(name, "");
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
