#include "tests/sim/cluster/clients/shard_clients.h"

#include <utility>

#include "conclave/base/bytes.h"

namespace conclave::sim {

using namespace std::chrono_literals;

std::int64_t SharingProcess::fence_of(std::int64_t shard) const {
  const auto found = works_.find(shard);
  const bool works = !executor_.crashed() && session_ && session_->valid();
  return works && found != works_.end() ? found->second.revision : 0;
}

void SharingProcess::act() {
  act_later(10ms, 400ms);
  if (!has_session()) {
    member_.reset();
    works_.clear();
    return;
  }
  if (member_) return follow(member_->shards());
  member_ = std::make_shared<shards::ShardsCore>(
      session_, shards::ShardsConfig{.group = "group",
                                     .name = name_,
                                     .shards = 6,
                                     .join_delay = 500ms,
                                     .lease = session_->lease(),
                                     .nonce = cluster_.world().random().next()});
  member_->start();
}

void SharingProcess::follow(const std::vector<OwnedShard>& owned) {
  const std::map<std::int64_t, Fence> before = std::exchange(works_, {});
  for (const OwnedShard& shard : owned) {
    if (shard.wanted && cluster_.world().chance(1, 2)) {
      member_->give_back(shard);
      continue;
    }
    works_[shard.number] = shard.fence;
    const auto old = before.find(shard.number);
    if (old == before.end() || old->second != shard.fence) all_.begins(*this, shard.number);
  }
}

void SharingProcess::finish() {
  works_.clear();
  if (member_) member_->leave();
  executor_.run_at(executor_.now() + 300ms, [this] { UserProcess::finish(); });
}

void ShardClients::start() {
  for (const char* name : {"host-1", "host-2"}) {
    processes_.add([this, name] {
      auto process = std::make_unique<SharingProcess>(cluster_, *this, name);
      members_.push_back(process.get());
      return process;
    });
  }
  processes_.begin_strikes();
}

void ShardClients::begins(const SharingProcess& process, std::int64_t shard) {
  ++begun_count_;
  // If clocks jump, two members may both believe they own a shard; only the fence protects it.
  if (cluster_.plan().has(Fault::clock_jump)) return;
  for (const SharingProcess* other : members_) {
    if (other == &process || other->fence_of(shard) == 0) continue;
    cluster_.trace().violation(process.name(), " works on shard ", shard, " under fence ",
                               process.fence_of(shard), ", and ", other->name(), " under ",
                               other->fence_of(shard));
  }
}

void ShardClients::check_end() const {
  const std::string prefix = "+shards/";
  const std::int64_t revision = cluster_.ledger().revision();
  for (const auto* kv : cluster_.ledger().range(prefix, prefix_end(prefix), revision)) {
    cluster_.trace().violation(kv->key(), " was left behind");
  }
}

}  // namespace conclave::sim
