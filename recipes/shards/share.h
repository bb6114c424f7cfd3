#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "conclave/base/clock.h"

namespace conclave::shards {

// The shards that one member should have, given the members that count.
//
// When a member goes, the others have more room, so the assignment also moves some shards between
// them, and moves these back when it returns. A member therefore keeps such shards for a while. It
// decides that by itself: the assignment, on which all members must agree, is not affected.
class Share {
 public:
  // `id`: of this member. `absence_max`: how long a member that has gone is expected back.
  Share(std::string id, std::int64_t shards, Duration absence_max);

  // `names`: those of the members that count, by id.
  void set_members(Instant now, const std::map<std::string, std::string>& names);
  void on_timer(Instant now);
  Instant timer() const;

  // The shards that this member takes if they are free.
  const std::set<std::int64_t>& assigned() const { return assigned_; }
  // Whether this member goes on with the shard if it has it.
  bool keeps(std::int64_t shard) const {
    return assigned_.contains(shard) || after_return_.contains(shard);
  }

 private:
  std::set<std::int64_t> shards_among(const std::map<std::string, std::string>& members) const;
  void look_ahead();

  std::string id_;
  std::int64_t shards_;
  Duration absence_max_;
  std::map<std::string, std::string> members_;  // ids, by the name under which they are ranked
  std::map<std::string, Instant> absent_;       // by that name: until when each is expected back
  std::set<std::int64_t> assigned_;
  std::set<std::int64_t> after_return_;  // assigned_ as it would be with the absent members
};

}  // namespace conclave::shards
