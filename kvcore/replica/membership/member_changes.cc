#include "conclave/replica/membership/member_changes.h"

#include <algorithm>
#include <utility>

#include "conclave/base/check.h"
#include "conclave/replica/membership/promotion.h"

namespace conclave::replica {
namespace {

using api::Refusal;

// As in etcd a learner may be promoted once it has nine tenths of the leader's log.
constexpr raft::Index kReadyTenths = 9;

raft::ConfigStep step_of(const MemberChange& change) {
  using Kind = raft::ConfigStepKind;
  const raft::NodeId id = change.member().id();
  switch (change.kind()) {
    case MemberChange::ADD:
      return {change.member().islearner() ? Kind::add_learner : Kind::add_voter, id};
    case MemberChange::REMOVE:
      return {Kind::remove_node, id};
    case MemberChange::PROMOTE:
      return {Kind::add_voter, id};
    default:
      return {Kind::update_node, id};
  }
}

// A member that was added has no name until it has started and published one.
bool is_started(const Member& member) {
  return !member.name.empty();
}

}  // namespace

api::Reply<void> MemberChanges::propose(const MemberChange& change, std::string payload,
                                        Instant now) {
  CONCLAVE_CHECK(core_.leads(), "only the leader judges a change of the members");
  if (auto allowed = check(change, now); !allowed) return allowed;
  // A leader that removed itself could die before it has told the others that the change is
  // committed. So it hands over first, and the change is proposed again to the next leader.
  if (change.kind() == MemberChange::REMOVE && change.member().id() == core_.options.self.id &&
      core_.raft.config().voters.size() > 1) {
    elections_.hand_over();
    return Refusal::no_leader;
  }
  if (change.kind() == MemberChange::REMOVE && !has_had_notice(change.member().id(), now)) {
    return Refusal::no_leader;  // so it is proposed again
  }
  raft::ConfigChange config;
  config.steps.push_back(step_of(change));
  config.context = std::move(payload);
  CONCLAVE_CHECK(!config.enters_joint(), "a change concerns one member");
  const auto proposed = core_.raft.propose_config_change(config);
  if (proposed) return {};
  switch (proposed.error()) {
    case raft::Refusal::change_in_progress:
      // A new leader first commits what it inherited.
      return core_.is_ready() ? Refusal::too_many_requests : Refusal::no_leader;
    case raft::Refusal::impossible_change:
      return Refusal::unhealthy;
    default:
      return Refusal::no_leader;
  }
}

// A member that does not answer is removed after an election timeout.
bool MemberChanges::has_had_notice(raft::NodeId member, Instant now) {
  if (core_.peer_levels.present(member) == kUnknownLevel || !contacts_.is_there(member, now) ||
      !core_.raft.config().is_voter(member)) {
    return true;
  }
  const auto [notice, is_new] = notices_.try_emplace(member, Notice{now});
  if (is_new) core_.send(member, RemovalNotice{});
  return notice->second.is_answered ||
         now - notice->second.sent >= core_.options.election_timeout();
}

void MemberChanges::may_remove(raft::NodeId member) {
  const auto notice = notices_.find(member);
  if (notice != notices_.end()) notice->second.is_answered = true;
}

api::Reply<void> MemberChanges::check(const MemberChange& change, Instant now) const {
  const etcdserverpb::Member& named = change.member();
  const Membership& membership = core_.state.membership();
  const bool adds = change.kind() == MemberChange::ADD;
  const Member* member = membership.find(named.id());
  if (!adds && member == nullptr) return Refusal::member_not_found;
  for (const std::string& url : named.peerurls()) {
    if (membership.has_peer_url(url, named.id())) return Refusal::member_urls_taken;
  }
  if (adds) return check_addition(named, now);
  if (change.kind() == MemberChange::REMOVE) return check_removal(*member, now);
  if (change.kind() == MemberChange::PROMOTE) return check_promotion(*member);
  return {};
}

// The rules here and below are etcd's, with one difference: after a removal the other members must
// be enough for a quorum, even if the removed one is down, since it may only seem to be.
api::Reply<void> MemberChanges::check_addition(const etcdserverpb::Member& member,
                                               Instant now) const {
  const raft::ConfigState& config = core_.state.membership().config();
  if (core_.options.strict_reconfig_check) {
    // The new member may never start, so the others must be enough for the new quorum. A single
    // member may always get a second one.
    const std::size_t quorum_after = (config.voters.size() + 1) / 2 + 1;
    if (!member.islearner() && config.voters.size() > 1 && voters_started() < quorum_after) {
      return Refusal::not_enough_started;
    }
    if (config.voters.size() > 1 && voters_steady(now) < quorum_after) return Refusal::unhealthy;
  }
  // The operator has asked for a voter, so the limit for learners does not apply.
  if (has_late_vote(member.id())) return {};
  if (member.islearner() && config.learners.size() >= core_.options.max_learners) {
    return Refusal::too_many_learners;
  }
  return {};
}

api::Reply<void> MemberChanges::check_removal(const Member& member, Instant now) const {
  const raft::ConfigState& config = core_.state.membership().config();
  if (!core_.options.strict_reconfig_check || !config.is_voter(member.id)) return {};
  if (config.voters.size() == 1) return Refusal::not_enough_started;
  const std::size_t quorum_after = (config.voters.size() - 1) / 2 + 1;
  if (voters_started() - (is_started(member) ? 1 : 0) < quorum_after) {
    return Refusal::not_enough_started;
  }
  // Removing a member that is down costs no working voter, so the others need not be steady yet.
  const std::size_t others =
      is_there(member.id, now)
          ? voters_steady(now) - (is_steady(member.id, now) ? 1 : 0)
          : count_voters([&](const Member& voter) { return is_there(voter.id, now); });
  return others < quorum_after ? Refusal::unhealthy : api::Reply<void>();
}

api::Reply<void> MemberChanges::check_promotion(const Member& member) const {
  if (!member.learner) return Refusal::not_a_learner;
  const auto progress = core_.raft.progress();
  const auto found = progress.find(member.id);
  if (found == progress.end() ||
      found->second.match * 10 < core_.raft.log().last_index() * kReadyTenths) {
    return Refusal::learner_not_ready;
  }
  // The learner counts as started (+ 1), since it has caught up with the log.
  const std::size_t quorum_after = (core_.state.membership().config().voters.size() + 1) / 2 + 1;
  if (core_.options.strict_reconfig_check && voters_started() + 1 < quorum_after) {
    return Refusal::not_enough_started;
  }
  return {};
}

bool MemberChanges::is_there(raft::NodeId member, Instant now) const {
  return member == core_.options.self.id || contacts_.is_there(member, now);
}

bool MemberChanges::is_steady(raft::NodeId member, Instant now) const {
  return member == core_.options.self.id ||
         contacts_.is_steady(member, core_.options.steady_contact, now);
}

template <class Fits>
std::size_t MemberChanges::count_voters(const Fits& fits) const {
  return static_cast<std::size_t>(
      std::ranges::count_if(core_.state.membership().config().voters, [&](raft::NodeId id) {
        const Member* member = core_.state.membership().find(id);
        return member != nullptr && fits(*member);
      }));
}

std::size_t MemberChanges::voters_started() const {
  return count_voters(is_started);
}

std::size_t MemberChanges::voters_steady(Instant now) const {
  return count_voters([&](const Member& member) { return is_steady(member.id, now); });
}

void MemberChanges::fill(const MemberChange& change, google::protobuf::Message& response) const {
  const auto list = [this](auto& typed) {
    core_.fill_header(typed.mutable_header());
    for (const Member& member : core_.state.membership().all()) show(member, *typed.add_members());
  };
  switch (change.kind()) {
    case MemberChange::ADD: {
      auto& added = static_cast<etcdserverpb::MemberAddResponse&>(response);
      if (const Member* member = core_.state.membership().find(change.member().id())) {
        show(*member, *added.mutable_member());
      }
      return list(added);
    }
    case MemberChange::REMOVE:
      return list(static_cast<etcdserverpb::MemberRemoveResponse&>(response));
    case MemberChange::PROMOTE:
      return list(static_cast<etcdserverpb::MemberPromoteResponse&>(response));
    default:
      return list(static_cast<etcdserverpb::MemberUpdateResponse&>(response));
  }
}

api::Reply<void> MemberChanges::move_leader(RequestId id, raft::NodeId to, Instant now) {
  if (!core_.leads()) return Refusal::not_leader;
  if (!core_.raft.transfer_leadership(to)) return Refusal::bad_transferee;
  moves_.push_back({id, to, now + core_.options.request_timeout});
  return {};
}

void MemberChanges::answer_moves() {
  std::erase_if(moves_, [this](const LeaderMove& move) {
    if (core_.raft.leader() == 0 ||
        (core_.raft.leader() != move.to && core_.raft.transferring_to() != 0)) {
      return false;
    }
    // The transfer has failed if the leader is not `move.to`.
    core_.answer(move.id, core_.raft.leader() == move.to ? api::Reply<void>()
                                                         : Refusal::leader_transfer_timeout);
    return true;
  });
}

void MemberChanges::expire(Instant now) {
  // Before the member takes calls again: Turns::prepare_for_removal().
  std::erase_if(notices_, [&](const auto& notice) {
    return now - notice.second.sent >= 2 * core_.options.election_timeout();
  });
  std::erase_if(moves_, [&](const LeaderMove& move) {
    if (move.deadline > now) return false;
    core_.answer(move.id, Refusal::leader_transfer_timeout);
    return true;
  });
}

void MemberChanges::abandon(Refusal refusal) {
  for (const LeaderMove& move : std::exchange(moves_, {})) core_.answer(move.id, refusal);
}

}  // namespace conclave::replica
