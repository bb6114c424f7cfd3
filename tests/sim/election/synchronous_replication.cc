#include "tests/sim/election/synchronous_replication.h"

#include <algorithm>
#include <functional>

#include "conclave/failover/rules/holders.h"

namespace conclave::sim {
namespace {

bool begins_with(const WriteLog& log, const WriteLog& beginning) {
  return std::ranges::mismatch(beginning, log).in1 == beginning.end();
}

bool streams(const Replica& replica, Instant now) {
  const Replica* source = replica.source;
  return source != nullptr && !replica.is_off && !source->is_off && now >= replica.stalled_until &&
         begins_with(source->log, replica.log);
}

}  // namespace

void SynchronousReplication::advance() {
  for (Replica& replica : replicas_) {
    if (replica.takes_writes) replica.log.push_back(++last_write_);
  }
  for (Replica& replica : replicas_) {
    if (streams(replica, simulation_.world.now()) && simulation_.world.chance(1, 2)) {
      replica.log = replica.source->log;
    }
    replica.position = std::ssize(replica.log);
  }
  for (const Replica& replica : replicas_) {
    if (replica.takes_writes) acknowledge(replica);
  }
}

void SynchronousReplication::acknowledge(const Replica& leader) {
  std::vector<std::int64_t> lengths{std::ssize(leader.log)};
  for (const Replica& replica : replicas_) {
    if (replica.source == &leader && streams(replica, simulation_.world.now())) {
      lengths.push_back(std::ssize(replica.log));
    }
  }
  const std::int64_t copies = leader.commits_alone() ? 1 : copies_;
  if (std::ssize(lengths) < copies) return;
  std::ranges::sort(lengths, std::greater());
  const WriteLog log(leader.log.begin(),
                     leader.log.begin() + lengths.at(static_cast<std::size_t>(copies - 1)));
  if (begins_with(acknowledged_, log)) return;
  if (!begins_with(log, acknowledged_)) {
    return simulation_.fail("an acknowledged write is lost: " + leader.config.value +
                            " acknowledges another history");
  }
  acknowledged_ = log;
  simulation_.count("writes acknowledged");
  check_leader();
}

void SynchronousReplication::on_lead(const Replica& replica) {
  leader_ = &replica;
  check_leader();
}

void SynchronousReplication::check_leader() const {
  if (leader_ == nullptr || begins_with(leader_->log, acknowledged_)) return;
  simulation_.fail("an acknowledged write is lost: " + leader_->config.value + " lacks it");
}

void SynchronousReplication::check_upstreams(const election::Snapshot& snapshot) const {
  const auto id_of = [](const Replica& replica) {
    return election::candidate_id(replica.config.value, replica.config.process.host);
  };
  for (const Replica& replica : replicas_) {
    const auto record = snapshot.records.find(id_of(replica));
    if (replica.source == nullptr || record == snapshot.records.end()) continue;
    if (replica.config.copies == 0) continue;  // Only that flag makes a candidate record them.
    const bool is_recorded = std::ranges::any_of(record->second.upstreams, [&](const auto& id) {
      return id == election::kAnyUpstream || id == id_of(*replica.source);
    });
    if (!is_recorded) simulation_.fail(replica.config.value + " has an unrecorded upstream");
  }
}

bool SynchronousReplication::is_whole() const {
  return leader_ != nullptr && leader_->takes_writes &&
         std::ranges::all_of(replicas_, [&](const Replica& replica) {
           const bool follows =
               replica.source == leader_ && replica.has_data_of.contains(leader_->promoted_on) &&
               replica.synced_at + std::chrono::seconds(3) < simulation_.world.now();
           return replica.process != nullptr && !replica.is_off && replica.log.size() > 30 &&
                  replica.log.size() + 10 > leader_->log.size() && (&replica == leader_ || follows);
         });
}

}  // namespace conclave::sim
