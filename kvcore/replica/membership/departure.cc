#include "conclave/replica/membership/departure.h"

#include <utility>

namespace conclave::replica {

bool Departure::is_over(Instant now) {
  constexpr int kElectionTimeouts = 3;
  if (!is_removed()) return false;
  if (ends_at_ == Instant{}) {
    const bool was_last = core_.raft.config().voters.empty();
    ends_at_ = was_last ? now : now + kElectionTimeouts * core_.options.election_timeout();
  }
  return now >= ends_at_;
}

std::optional<std::string> Departure::banishment() const {
  for (const auto& [id, said] : dismissed_by_) {
    const Member* peer = core_.state.membership().find(id);
    if (said.witness == 0 || is_removed()) continue;
    // A member that waits for its first snapshot has no record to compare with.
    if (core_.state.membership().empty()) return said.reason;
    if (peer == nullptr) continue;
    if (peer->data_incarnation == said.witness) return said.reason;
  }
  return std::nullopt;
}

void Departure::dismissed(raft::NodeId peer, std::string reason, std::uint64_t witness) {
  dismissed_by_[peer] = {reason, witness};
  const std::set<raft::NodeId>& voters = core_.raft.config().voters;
  std::size_t others = 0;
  std::size_t dismissing = 0;
  for (const raft::NodeId voter : voters) {
    if (voter == core_.options.self.id) continue;
    ++others;
    dismissing += dismissed_by_.contains(voter) ? 1 : 0;
  }
  // A member that still waits for its first snapshot knows no voters, so one rejection stops it.
  // One rejection by a voter also stops a founding member that has committed nothing: it must have
  // lost its data, and several such members could otherwise form a second cluster.
  constexpr raft::Index kFounded = 1;
  const bool has_founded = core_.raft.log().committed() > kFounded;
  if (voters.empty() || (has_founded ? 2 * dismissing > others : dismissing > 0)) {
    dismissal_ = std::move(reason);
  }
}

}  // namespace conclave::replica
