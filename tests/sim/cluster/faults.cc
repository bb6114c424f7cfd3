#include "tests/sim/cluster/faults.h"

#include <algorithm>
#include <utility>

namespace conclave::sim {

using namespace std::chrono_literals;

Faults::Faults(Cluster& cluster, ClientNetwork& network, Leases& leases, LeaseClient& lease_client,
               const Operator& keeper, Drains& drains)
    : cluster_(cluster),
      network_(network),
      leases_(leases),
      lease_client_(lease_client),
      keeper_(keeper),
      drains_(drains),
      forgotten_vote_(cluster, network) {
  for (const Fault fault : cluster.plan().faults) {
    switch (fault) {
      case Fault::loss:  // the weather and the other lasting faults, which run all the time
      case Fault::doubling:
      case Fault::delay:
      case Fault::reorder:
      case Fault::clock_drift:
      case Fault::damaged_snapshot:
      case Fault::membership_change:
      case Fault::little_space:
        break;
      default:
        at_moments_.push_back(fault);
    }
  }
  cluster.on_amid_entry([this](SimNode& node) { crash_amid_entry(node); });
}

// An entry is applied so quickly that a fault at a random moment would hardly ever meet one.
void Faults::crash_amid_entry(SimNode& node) {
  World& world = cluster_.world();
  const Fault fault = world.chance(1, 2) ? Fault::kill : Fault::power_cut;
  if (!cluster_.plan().has(fault) || !world.chance(1, 300)) return;
  world.after(0us, [this, fault, &node] {
    if (cluster_.healthy() || !node.is_running()) return;
    cluster_.trace().note("fault: ", name_of(fault), " at ", node.id(), " amid an entry");
    drains_.disturbed();
    fault == Fault::kill ? node.kill() : node.power_cut();
    stop_for_a_while(node);
  });
}

void Faults::start() {
  if (at_moments_.empty()) return;
  const Plan& plan = cluster_.plan();
  if (!std::exchange(has_started_, true) && plan.has(Fault::lost_volume)) {
    for (int count = 0; count < 3; ++count) {  // around the founding
      cluster_.world().after(cluster_.world().between(1s, 5s), [this] {
        if (!cluster_.healthy()) strike(Fault::lost_volume);
      });
    }
  }
  cluster_.world().after(cluster_.world().between(plan.pause_min, plan.pause_max), [this] {
    if (cluster_.healthy()) return;
    strike();
    start();
  });
}

void Faults::strike() {
  strike(at_moments_[cluster_.world().random().below(at_moments_.size())]);
}

void Faults::strike(Fault fault) {
  World& world = cluster_.world();
  SimNode* leader = cluster_.leader();
  // Picks the leader more often, because its faults have the most consequences.
  SimNode& node = leader != nullptr && world.chance(1, 3) ? *leader : cluster_.any_node();
  cluster_.trace().note("fault: ", name_of(fault), " at ", node.id());
  drains_.disturbed();
  switch (fault) {
    case Fault::one_way_partition:
      return cut(false);
    case Fault::two_way_partition:
      return cut(true);
    case Fault::kill:
      node.kill();
      return stop_for_a_while(node);
    case Fault::power_cut:
      node.power_cut();
      return stop_for_a_while(node);
    case Fault::pause:
      node.pause(world.chance(1, 2));
      return world.after(world.between(10ms, 6s), [&node] { node.resume(); });
    case Fault::clock_jump:
      leases_.clock_jumped();
      return node.jump_clock(world.between(10ms, 5s));
    case Fault::slow_disk:
      node.set_disk_slowness(world.between(20ms, 1500ms));
      return world.after(world.between(500ms, 6s),
                         [&node] { node.set_disk_slowness(Duration(0)); });
    case Fault::hung_disk:
      return hang_disk(node);
    case Fault::failed_sync:
      return node.fail_next_sync();
    case Fault::full_disk:
      node.fill_disk();
      return world.after(world.between(500ms, 5s), [&node] { node.free_disk(); });
    case Fault::damaged_log:
    case Fault::wiped_member:
    case Fault::lost_parts:
      return damage(node, fault);
    case Fault::lost_volume:
      return world.chance(1, 4) ? unmount_majority() : lose_volume(node);
    case Fault::compaction:
      return compact();
    case Fault::leadership_transfer:
      return transfer();
    case Fault::lease_burst:
      return lease_client_.burst();
    case Fault::drain:
      return drains_.drain(node);
    case Fault::defragmentation:
      return defragment(node);
    case Fault::narrow_path:
      narrow_paths(node);
      return world.after(world.between(1s, 10s),
                         [this, &node] { cluster_.network().narrow(node.id(), false); });
    case Fault::member_copy:
      if (node.is_well()) copy(node);
      return;
    case Fault::forgotten_vote:
      return forgotten_vote_.strike([this](SimNode& voter) {
        cluster_.plan().has(Fault::lost_volume) ? lose_volume(voter)
                                                : damage(voter, Fault::damaged_log);
      });
    default:
      return;
  }
}

void Faults::narrow_paths(SimNode& node) {
  cluster_.network().narrow(node.id(), true);
  etcdserverpb::DeleteRangeRequest request;
  request.set_key(std::string(3000, '~'));
  network_.call<etcdserverpb::DeleteRangeRequest, etcdserverpb::DeleteRangeResponse>(
      cluster_.any_node(), std::move(request), 5s, [](const auto&) {});
}

void Faults::hang_disk(SimNode& node) {
  World& world = cluster_.world();
  const std::uint64_t parts = world.random().below(4);
  if (parts != 0) node.hang_store(true);
  if (parts <= 1) node.hang_log(true);
  world.after(world.between(1s, 10s), [&node] {
    node.hang_store(false);
    node.hang_log(false);
  });
}

void Faults::stop_for_a_while(SimNode& node) {
  World& world = cluster_.world();
  world.after(world.between(10ms, world.chance(1, 4) ? 10s : 1s), [&node] { node.start(); });
}

// Divides the members in two, or cuts single links. Connections may outlive the cut: then messages
// that were sent meanwhile arrive afterwards.
void Faults::cut(bool both_ways) {
  World& world = cluster_.world();
  const std::vector<SimNode*> nodes = cluster_.nodes();
  std::vector<bool> side(nodes.size());
  for (std::size_t i = 0; i < side.size(); ++i) side[i] = world.chance(1, 2);
  const Duration length = world.between(100ms, 8s);
  const bool outlived = world.chance(1, 3);
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    for (std::size_t j = 0; j < nodes.size(); ++j) {
      if (side[i] == side[j] || (!both_ways && !side[i])) continue;
      const raft::NodeId from = nodes[i]->id();
      const raft::NodeId to = nodes[j]->id();
      if (outlived) {
        cluster_.network().stall(from, to);
        world.after(length, [this, from, to] { cluster_.network().release(from, to); });
      } else {
        cluster_.network().cut(from, to);
        world.after(length, [this, from, to] { cluster_.network().join(from, to); });
      }
    }
  }
}

// A member may lose its data only if more than half of the voters keep theirs, and know the
// incarnation of the lost data. A new voter counts once the other voters have applied its
// promotion, because they do not ask for its vote before that.
bool Faults::may_lose_data(const SimNode& node) const {
  const replica::Membership& membership = cluster_.ledger().witness().membership();
  std::size_t voters = membership.config().voters.size();
  std::size_t lost = 1;
  for (SimNode* each : cluster_.nodes()) {
    if (each->is_damaged()) ++lost;
    const bool knows = each->replica() != nullptr &&
                       each->replica()->state().membership().find(node.id()) != nullptr &&
                       each->replica()->state().membership().find(node.id())->data_incarnation ==
                           node.data_incarnation();
    if (!knows) return false;
    const raft::ConfigState& applied = each->replica()->raft().config();
    if (each != &node && applied.is_voter(each->id())) {
      voters = std::min(voters, applied.voters.size());
    }
  }
  return keeper_.is_quiet() && (lost == 1 || !has_pending_change()) && !node.is_damaged() &&
         lost * 2 < voters;
}

void Faults::damage(SimNode& node, Fault fault) {
  if (!may_lose_data(node)) return;
  World& world = cluster_.world();
  if (world.chance(1, 2)) {
    node.kill();
  } else {
    node.power_cut();
  }
  if (fault == Fault::wiped_member) {
    node.wipe();
  } else if (fault == Fault::lost_parts) {
    const std::uint64_t parts = 1 + world.random().below(3);
    node.lose_parts({.log = (parts & 1) != 0, .store = (parts & 2) != 0});
  } else {
    node.damage_log();
  }
  stop_for_a_while(node);
}

// Otherwise the cluster would rightly wait for an operator. Unlike other losses, this one may also
// strike during the founding, and while the members change.
bool Faults::may_lose_volume(const SimNode& node) const {
  if (node.is_damaged() || node.removed()) return false;
  const raft::ConfigState& config = cluster_.ledger().witness().membership().config();
  std::size_t lost = 1;
  bool has_history = false;
  bool awaits_pre_votes = false;
  for (SimNode* each : cluster_.nodes()) {
    const auto told = each->describe();
    if (each->is_damaged()) {
      ++lost;
    } else if (!told || told->membership.config() != config) {
      return false;
    }
    const replica::Phase phase = told ? told->standing.phase : replica::Phase{};
    has_history |= phase != replica::Phase::empty && phase != replica::Phase::founding;
    awaits_pre_votes |= each != &node && each->is_running() &&
                        each->replica()->raft().role() == raft::Role::pre_candidate;
  }
  // Once a majority has founded, a pre-vote that is still under way can begin the history.
  const bool has_majority = (lost - 1) * 2 < config.voters.size();
  if (!has_history && !(has_majority && awaits_pre_votes)) return true;
  return lost * 2 < config.voters.size() &&
         (lost == 1 || (keeper_.is_quiet() && !has_pending_change()));
}

// The entry of a request that has timed out can be committed much later, and then removes a voter.
bool Faults::has_pending_change() const {
  return std::ranges::any_of(cluster_.nodes(), [](SimNode* node) {
    if (!node->is_running()) return false;
    const raft::Log& log = node->replica()->raft().log();
    return log.has_config_change(std::max(log.applied(), log.compacted().index) + 1,
                                 log.last_index());
  });
}

void Faults::lose_volume(SimNode& node) {
  if (!may_lose_volume(node)) return;
  node.kill();
  node.lose_volume();
  stop_for_a_while(node);
}

// A majority starts without its volumes, and has to wait until these are back. Sometimes the other
// members are down meanwhile.
void Faults::unmount_majority() {
  World& world = cluster_.world();
  std::vector<SimNode*> nodes = cluster_.nodes();
  if (!keeper_.is_quiet() || nodes.size() != static_cast<std::size_t>(cluster_.plan().nodes) ||
      nodes.size() < 3 || !std::ranges::all_of(nodes, &SimNode::is_well)) {
    return;
  }
  std::swap(nodes.back(), nodes[world.random().below(nodes.size())]);
  // If only the victims know that the cluster has ever run, losing their volumes is a wipe.
  const auto has_applied = [](SimNode* node) {
    return node->replica()->state().applied_index() > 1;
  };
  const auto is_past_founding = [](SimNode* node) {
    const auto told = node->describe();
    return told && told->standing.phase != replica::Phase::founding;
  };
  const auto survivors = nodes.begin() + std::ssize(nodes) / 2 + 1;
  if (std::any_of(nodes.begin(), survivors, is_past_founding) &&
      std::none_of(survivors, nodes.end(), has_applied))
    return;
  const Duration length = world.between(1s, 6s);
  const bool are_others_down = world.chance(1, 2);
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    SimNode& node = *nodes[i];
    if (i <= nodes.size() / 2) {
      node.kill();
      node.lose_volume();
      world.after(world.between(10ms, 500ms), [&node] { node.start(); });
      world.after(length, [&node] { node.bring_volume_back(); });
    } else if (are_others_down) {
      node.kill();
      world.after(length, [&node] { node.start(); });
    }
  }
}

void Faults::compact() {
  World& world = cluster_.world();
  etcdserverpb::CompactionRequest request;
  const auto behind = static_cast<std::int64_t>(world.random().below(50));
  request.set_revision(std::max<std::int64_t>(1, cluster_.ledger().revision() - behind));
  network_.call<etcdserverpb::CompactionRequest, etcdserverpb::CompactionResponse>(
      cluster_.any_node(), std::move(request), 5s, [](const auto&) {});
}

void Faults::defragment(SimNode& node) {
  network_.call<etcdserverpb::DefragmentRequest, etcdserverpb::DefragmentResponse>(
      node, {}, 5s, [](const auto&) {});
}

void Faults::transfer() {
  SimNode* leader = cluster_.leader();
  if (leader == nullptr) return;
  etcdserverpb::MoveLeaderRequest request;
  request.set_targetid(cluster_.any_node().id());
  network_.call<etcdserverpb::MoveLeaderRequest, etcdserverpb::MoveLeaderResponse>(
      *leader, std::move(request), 5s, [](const auto&) {});
}

}  // namespace conclave::sim
