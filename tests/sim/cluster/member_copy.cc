#include "tests/sim/cluster/member_copy.h"

#include <array>

namespace conclave::sim {

MemberCopy::MemberCopy(Cluster& cluster, SimNode& original)
    : cluster_(cluster), original_(original), replica_(original.clone_into(storage_)) {
  call_members();
}

void MemberCopy::call_members() {
  for (SimNode* peer : cluster_.nodes()) {
    if (peer != &original_ && peer->is_running()) call(*peer);
  }
  if (is_banished()) return cluster_.trace().note("the copy of ", original_.id(), " stops");
  cluster_.world().after(std::chrono::seconds(1), [this] { call_members(); });
}

void MemberCopy::call(SimNode& peer) {
  using enum transport::Copies::Verdict;
  SimNetwork& network = cluster_.network();
  if (original_.replica() == nullptr || !network.is_open(peer.id(), original_.id())) return;
  Judge& judge = judges_[peer.id()];
  const std::uint64_t lives = peer.lives() + original_.lives();
  if (std::exchange(judge.lives, lives) != lives) judge.copies.dialled();
  const auto now = static_cast<std::uint64_t>(cluster_.world().now().time_since_epoch().count());
  const std::array open{
      transport::LinkEnd{.run = original_.lives(), .host = "original", .is_dialled = true}};
  const auto verdict = judge.copies.judge({.run = ~std::uint64_t{0}, .host = "copy"}, open, now);
  if (verdict == member) network.divert(peer.id(), original_.id());
  if (verdict == other_process && original_.is_running()) judge.copies.echoed(now);
  if (verdict == copy) replica_->dismiss(peer.id(), "it is a copy", peer.data_incarnation());
}

}  // namespace conclave::sim
