#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "conclave/shards/shards_core.h"

#include "tests/sim/cluster/clients/user_process.h"

namespace conclave::sim {

class ShardClients;

// A member of the group. It works on the shards that it has, and gives back what another one should
// have.
class SharingProcess final : public UserProcess {
 public:
  SharingProcess(Cluster& cluster, ShardClients& all, std::string name)
      : UserProcess(cluster), all_(all), name_(std::move(name)) {}

  const std::string& name() const { return name_; }
  // The fence with which the process would write to the shard now; 0 if it would not write.
  std::int64_t fence_of(std::int64_t shard) const;

 private:
  void act() override;
  void finish() override;
  void follow(const std::vector<OwnedShard>& owned);

  ShardClients& all_;
  const std::string name_;
  std::shared_ptr<shards::ShardsCore> member_;
  std::map<std::int64_t, Fence> works_;  // by shard
};

// Processes that share shards: no two of them may work on the same one.
class ShardClients {
 public:
  explicit ShardClients(Cluster& cluster) : cluster_(cluster), processes_(cluster) {}

  void start();
  void heal() { processes_.heal(); }
  void stop() { processes_.stop(); }
  void check_end() const;

  void begins(const SharingProcess& process, std::int64_t shard);
  std::uint64_t begun_count() const { return begun_count_; }

 private:
  Cluster& cluster_;
  UserProcesses processes_;
  std::vector<SharingProcess*> members_;  // also those that have crashed
  std::uint64_t begun_count_ = 0;
};

}  // namespace conclave::sim
