#include "conclave/replica/membership/readiness.h"

#include <algorithm>

#include "conclave/base/bytes.h"

namespace conclave::replica {

void Readiness::tick() {
  if (is_reached_ || !core_.is_ready() || unlinked_voters().empty()) return;
  ticks_asked_ = std::min(ticks_asked_ + 1, core_.options.election_ticks);
  for (const raft::NodeId peer : core_.peer_levels.linked()) core_.send(peer, LinkReport{});
}

void Readiness::receive(raft::NodeId from, const LinkReport& report) {
  if (report.is_answer) {
    links_of_others_[from] = report.linked;
  } else {
    core_.send(from, LinkReport{.is_answer = true, .linked = core_.peer_levels.linked()});
  }
}

std::string Readiness::obstacle() const {
  if (!core_.stall.divergence.empty()) return core_.stall.divergence;
  if (is_reached_) return "";
  if (core_.state.membership().empty()) return "this member waits for the cluster's data";
  if (core_.raft.voteless()) return "this member does not vote until it has caught up";
  const bool has_caught_up = core_.is_ready() && core_.has_data();
  if (!has_caught_up) return "this member has not caught up with a Raft leader yet";
  const std::set<raft::NodeId> unlinked = unlinked_voters();
  if (unlinked.empty()) return "";
  // Releases up to 0.5 never answer.
  const bool awaits_answers = ticks_asked_ < core_.options.election_ticks;
  for (const raft::NodeId peer : core_.peer_levels.linked()) {
    const auto told = links_of_others_.find(peer);
    if (told == links_of_others_.end()) {
      if (awaits_answers) return "this member is asking which other members are running";
      continue;
    }
    for (const raft::NodeId voter : unlinked) {
      if (!told->second.contains(voter)) continue;
      return "this member has no connection with " + name_of(voter) + " yet, although " +
             name_of(peer) + " has one";
    }
  }
  return "";
}

std::set<raft::NodeId> Readiness::unlinked_voters() const {
  std::set<raft::NodeId> voters = core_.raft.config().voters;
  std::erase_if(voters, [this](raft::NodeId voter) {
    return voter == core_.options.self.id || core_.peer_levels.present(voter) != kUnknownLevel;
  });
  return voters;
}

std::string Readiness::name_of(raft::NodeId member) const {
  const Member* known = core_.state.membership().find(member);
  return known == nullptr || known->name.empty() ? "member " + hex(member) : known->name;
}

}  // namespace conclave::replica
