#pragma once

#include <map>

#include "conclave/pipe/calls.h"
#include "conclave/pipe/holds.h"
#include "conclave/shards/shard_member.h"

namespace conclave::pipe_bridge {

// Manages the program's memberships in shard groups, which share the session of Holds. A membership
// lasts as long as its `join` request is open.
class Shards {
 public:
  Shards(Calls& calls, Holds& holds) : calls_(calls), holds_(holds) {}

  // These handle `join` and `give_back`. On an error, the caller must send the reply.
  Result<void> join(const Call& call, Request& request);
  Result<void> give_back(const Call& call, Request& request);
  // Returns a transaction guarded by the shard. Fails with not_held if `id` is not a member.
  Result<GuardedTxn> txn(RequestId id, const OwnedShard& shard) const;

 private:
  void follow(const Call& call, ShardMember member);

  Calls& calls_;
  Holds& holds_;
  std::map<RequestId, ShardMember> members_;
};

}  // namespace conclave::pipe_bridge
