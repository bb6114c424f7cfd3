#include "tests/sim/cluster/forgotten_vote.h"

#include <utility>

namespace conclave::sim {

using namespace std::chrono_literals;

void ForgottenVote::strike(std::function<void(SimNode&)> damage) {
  std::vector<SimNode*> others = cluster_.nodes();
  SimNode* leader = cluster_.leader();
  std::erase_if(others, [&](SimNode* node) { return node == leader || !node->is_well(); });
  if (leader == nullptr || leader_ != nullptr || others.size() < 4) return;
  const auto draw = [&] {
    const auto drawn = others.begin() +
                       static_cast<std::ptrdiff_t>(cluster_.world().random().below(others.size()));
    SimNode* node = *drawn;
    others.erase(drawn);
    return node;
  };
  damage_ = std::move(damage);
  leader_ = leader;
  candidate_ = draw();
  voter_ = draw();
  late_ = draw();
  for (SimNode* node : cluster_.nodes()) {
    if (node != voter_) cluster_.network().stall(candidate_->id(), node->id());
  }
  etcdserverpb::MoveLeaderRequest request;
  request.set_targetid(candidate_->id());
  network_.call<etcdserverpb::MoveLeaderRequest, etcdserverpb::MoveLeaderResponse>(
      *leader_, std::move(request), 5s, [](const auto&) {});
  await_vote(500);
}

void ForgottenVote::await_vote(int tries) {
  const replica::Replica* asks = candidate_->replica();
  const replica::Replica* votes = voter_->replica();
  if (tries == 0 || cluster_.healthy() || asks == nullptr || votes == nullptr) return end();
  if (asks->raft().role() == raft::Role::candidate && votes->raft().vote() == candidate_->id() &&
      votes->raft().term() == asks->raft().term()) {
    return forget_vote();
  }
  cluster_.world().after(1ms, [this, tries] { await_vote(tries - 1); });
}

// From here on entries do not reach the late member, while heartbeats do.
void ForgottenVote::forget_vote() {
  candidate_->pause();
  cluster_.network().stall(leader_->id(), late_->id(), SimNetwork::Lane::bulk);
  damage_(*voter_);
  cluster_.world().after(cluster_.world().between(1s, 4s), [this] { replace_leader(); });
}

void ForgottenVote::replace_leader() {
  if (cluster_.healthy()) return end();
  World& world = cluster_.world();
  late_->pause();
  cluster_.network().release(candidate_->id(), late_->id());
  world.after(2ms, [this, &world] {
    leader_->kill();
    world.after(world.between(1ms, 50ms), [this] { leader_->start(); });
    world.after(world.between(50ms, 1s), [this] { end(); });
  });
}

void ForgottenVote::end() {
  for (SimNode* node : cluster_.nodes()) {
    cluster_.network().release(candidate_->id(), node->id());
    cluster_.network().release(leader_->id(), node->id());
  }
  late_->resume();
  candidate_->resume();
  leader_ = nullptr;
}

}  // namespace conclave::sim
