// A member under --initial-cluster-state auto whose data directory is empty.
#include <algorithm>
#include <utility>

#include "tests/sim/cluster/member/node.h"

namespace conclave::sim {

using namespace std::chrono_literals;

void SimNode::lose_volume() {
  CONCLAVE_CHECK(state_ == State::stopped, "a volume is lost only under a stopped member");
  lacks_volume_ = true;
  site_.trace.note("node ", id(), " loses its volume");
}

void SimNode::bring_volume_back() {
  if (!lacks_volume_ || !has_identity_) return;
  site_.trace.note("node ", id(), " gets its volume back");
  lacks_volume_ = asks_peers_ = false;
  ++life_;  // ends the questions under way
  start();
}

// The flags always list the members that the cluster has now, as the template of an orchestrator
// does. Another list gives another id of the cluster.
replica::EmptyMember SimNode::as_empty_member() const {
  const replica::Membership& listed = site_.ledger.witness().membership();
  const bool is_first_list =
      listed.config() == replica::Membership(identity_.initial_members).config();
  const replica::Member* self = listed.find(id());
  return {.is_state_auto = true,
          .cluster_id = is_first_list ? kClusterId : kClusterId + 1,
          .founder = self != nullptr ? *self : replica::Member{id(), "", {"http://removed"}, {}}};
}

std::optional<replica::ClusterDescription> SimNode::describe() const {
  if (asks_peers_) {
    return replica::ClusterDescription{
        as_empty_member().cluster_id, {}, replica::Standing{id(), replica::Phase::empty}};
  }
  if (!is_running()) return std::nullopt;
  return replica::ClusterDescription{
      kClusterId, replica_->state().membership(),
      replica::Standing{id(), replica_->phase(), replica_->state().applied_index(),
                        replica_->linked_members()}};
}

// Each peer answers at a moment of its own, so the answers are of different ages.
void SimNode::ask_peers() {
  asks_peers_ = true;
  const auto peers = std::make_shared<std::vector<replica::ListedPeer>>();
  for (const replica::Member& member : site_.ledger.witness().membership().all()) {
    if (member.id != id()) peers->push_back({member});
  }
  const Duration round = site_.world.between(2ms, site_.world.chance(1, 4) ? 1500ms : 100ms);
  for (replica::ListedPeer& peer : *peers) {
    site_.world.after(site_.world.between(0us, round - 1ms), [this, peers, &peer] {
      const SimNode* asked = site_.find(peer.founder.id);
      if (asked != nullptr && site_.network.flows(id(), asked->id()) &&
          site_.network.flows(asked->id(), id())) {
        peer.answer = asked->describe();
      }
    });
  }
  site_.world.after(round, [this, peers, member = as_empty_member(), life = life_] {
    if (life != life_ || removed_) return;
    const replica::EmptyStart decision = replica::decide_empty_start(member, *peers);
    if (decision.kind == replica::EmptyStart::Kind::wait) return ask_peers();
    if (decision.kind == replica::EmptyStart::Kind::found && member.cluster_id != kClusterId) {
      return site_.trace.violation("node ", id(), " founds a second cluster");
    }
    begin_on_new_volume(decision);
  });
}

// A member exits when it is refused, and asks that peer at its next start.
void SimNode::recover_again_if_refused_by(const SimNode& peer) {
  if (!site_.plan.has(Fault::lost_volume) || !repairing_ || !is_running()) return;
  const std::optional<replica::ClusterDescription> answer = peer.describe();
  if (!answer) return;
  const auto recorded = incarnation_to_take_over(*answer, id(), data_incarnation_);
  if (!recorded) return;
  kill();
  data_incarnation_ = *recorded;
  set_aside();
  start();
}

void SimNode::begin_on_new_volume(const replica::EmptyStart& decision) {
  const bool recovers = decision.kind == replica::EmptyStart::Kind::recover;
  site_.trace.note("node ", id(), recovers ? " recovers on an empty volume" : " founds");
  disk_ = std::make_unique<test::SimulatedDisk>();
  storage_ = std::make_shared<test::MemoryStorage>();
  const std::uint64_t recorded = decision.self.data_incarnation;
  data_incarnation_ = recorded != 0 ? recorded : random_.next() | 1;
  asks_peers_ = lacks_volume_ = installing_ = damaged_ = lacks_parts_ = has_identity_ = false;
  repairing_ = recovers;
  has_founding_log_ = !recovers;
  lost_ = std::exchange(durable_, {});
  durable_hard_state_ = {};
  start();
}

}  // namespace conclave::sim
