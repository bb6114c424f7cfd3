#include "conclave/replica/membership/readiness.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "conclave/base/bytes.h"

namespace conclave::replica {

void Readiness::tick() {
  const std::set<raft::NodeId> unlinked = unlinked_voters();
  count_missing_links(unlinked);
  if (!core_.is_ready() || unlinked.empty()) return;
  if (is_reached_ && --ticks_to_question_ > 0) return;
  ticks_to_question_ = core_.options.election_ticks;
  ticks_asked_ = std::min(ticks_asked_ + 1, core_.options.election_ticks);
  for (const raft::NodeId peer : core_.peer_levels.linked()) core_.send(peer, LinkReport{});
}

// A member that restarts or dies gains and loses its links one by one, so report only long gaps.
void Readiness::count_missing_links(const std::set<raft::NodeId>& unlinked) {
  const Duration timeout =
      std::max<Duration>(std::chrono::seconds(10), 5 * core_.options.election_timeout());
  const bool is_judge = core_.is_ready() && core_.raft.config().is_voter(core_.options.self.id);
  std::map<raft::NodeId, Duration> before = std::exchange(missing_for_, {});
  core_.missing_links.clear();
  for (const raft::NodeId voter : unlinked) {
    if (!is_judge || link_to(voter) == 0) continue;
    missing_for_[voter] = before[voter] + core_.options.tick;
    if (missing_for_[voter] >= timeout) core_.missing_links.push_back(name_of(voter));
  }
}

raft::NodeId Readiness::link_to(raft::NodeId voter) const {
  for (const auto& [peer, linked] : links_of_others_) {
    if (linked.contains(voter) && core_.peer_levels.present(peer) != kUnknownLevel) return peer;
  }
  return 0;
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
  for (const raft::NodeId voter : unlinked) {
    if (link_to(voter) == 0) continue;
    return "this member has no connection with " + name_of(voter) + " yet, although " +
           name_of(link_to(voter)) + " has one";
  }
  // A query about a peer's links, or its response, may be lost. So the wait is limited.
  const bool awaits_responses =
      !unlinked.empty() && ticks_asked_ < core_.options.election_ticks &&
      std::ranges::any_of(core_.peer_levels.linked(),
                          [this](raft::NodeId peer) { return !links_of_others_.contains(peer); });
  return awaits_responses ? "this member is asking which other members are running" : "";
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
