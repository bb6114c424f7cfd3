#include "conclave/pipe/shards.h"

#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "conclave/shards/shards_core.h"

namespace conclave::pipe_bridge {

Result<void> Shards::join(const Call& call, Request& request) {
  const std::string group = request.needed_text("group");
  const ShardOptions options{
      .shards = request.needed_number("count"),
      .name = request.needed_text("name"),
      .join_delay = std::chrono::milliseconds(request.needed_number("join_delay_ms"))};
  if (Result<void> good = request.check(); !good) return good;
  holds_.await_lease(call, [this, call, group, options](const Result<LeaseId>& lease) {
    if (!lease) return calls_.answer(call, lease.error());
    Result<ShardMember> member = ShardMember::join(holds_.session(), group, options);
    member ? follow(call, *std::move(member)) : calls_.answer(call, member.error());
  });
  return {};
}

void Shards::follow(const Call& call, ShardMember member) {
  const auto core = member.core();
  members_.emplace(call.id, std::move(member));
  const auto report = [this, core, id = call.id, sent = std::vector<OwnedShard>()]() mutable {
    if (std::exchange(sent, core->shards()) == sent) return false;
    Json event{{"event", "shards"}, {"of", id}, {"valid_until_ns", holds_.valid_until_ns()}};
    Json& owned = event["shards"] = Json::array();
    for (const OwnedShard& shard : sent) {
      owned.push_back({shard.number, shard.fence.revision, shard.wanted, core->guard(shard).key()});
    }
    calls_.output().send(event);
    return false;
  };
  const auto end = [this, core, call](const Error& cancelled) {
    calls_.answer(call, call.stop.stop_requested() ? cancelled : core->next({}, {}, {}).error());
    members_.erase(call.id);
  };
  core->add_wait({.stop = call.stop, .attempt = report, .fail = end});
}

Result<void> Shards::give_back(const Call& call, Request& request) {
  const auto found = members_.find(request.needed_number("of"));
  const OwnedShard shard{request.needed_number("shard"), {request.needed_number("fence")}};
  if (Result<void> good = request.check(); !good) return good;
  if (found == members_.end()) return Error{Errc::not_held, "that request is no member of a group"};
  found->second.give_back(shard);
  calls_.answer(call, Json::object());
  return {};
}

Result<GuardedTxn> Shards::txn(RequestId id, const OwnedShard& shard) const {
  if (!members_.contains(id))
    return Error{Errc::not_held, "the shard is lost; nothing was written"};
  return members_.at(id).txn(shard);
}

}  // namespace conclave::pipe_bridge
