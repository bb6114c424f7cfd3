#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "conclave/base/clock.h"

namespace conclave::shards {

// Computes which shards one member of a group should own.
//
// When a member leaves, the new assignment also moves some shards between the remaining members,
// and moves them back if that member returns. To avoid both moves during a restart, each remaining
// member delays giving up such shards. The delay does not change which member is assigned a shard.
class Share {
 public:
  // `id` identifies this member. A member that leaves is expected to return within `absence_max`.
  Share(std::string id, std::int64_t shards, Duration absence_max);

  // `names` maps the id of each member that is ready to own shards to that member's name.
  void set_members(Instant now, const std::map<std::string, std::string>& names);
  void on_timer(Instant now);
  Instant timer() const;

  // The shards that this member takes if they are free.
  const std::set<std::int64_t>& assigned() const { return assigned_; }
  // Returns false if this member should give the shard up.
  bool keeps(std::int64_t shard) const {
    return assigned_.contains(shard) || after_return_.contains(shard);
  }

 private:
  std::set<std::int64_t> shards_among(const std::map<std::string, std::string>& members) const;
  void plan_for_return();

  std::string id_;
  std::int64_t shards_;
  Duration absence_max_;
  std::map<std::string, std::string> ids_by_name_;
  std::map<std::string, Instant> absent_until_;  // when to stop expecting each absent member
  std::set<std::int64_t> assigned_;
  std::set<std::int64_t> after_return_;  // this member's shards if all absent members return
};

}  // namespace conclave::shards
