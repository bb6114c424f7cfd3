#pragma once

#include <map>

#include "conclave/pipe/calls.h"
#include "conclave/pipe/holds.h"
#include "conclave/shards/shard_member.h"

namespace conclave::pipe_bridge {

// Members of groups of shards, on the session of the holds. A member lasts for as long as the
// request that has asked for it is open.
class Shards {
 public:
  Shards(Calls& calls, Holds& holds) : calls_(calls), holds_(holds) {}

  // The operations of the same names. After an error the call has yet to be answered.
  Result<void> join(const Call& call, Request& request);
  Result<void> give_back(const Call& call, Request& request);

 private:
  void follow(const Call& call, ShardMember member);

  Calls& calls_;
  Holds& holds_;
  std::map<RequestId, ShardMember> members_;
};

}  // namespace conclave::pipe_bridge
