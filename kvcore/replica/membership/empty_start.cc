#include "conclave/replica/membership/empty_start.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/check.h"
#include "conclave/base/text/address_spelling.h"
#include "conclave/base/text/display.h"

namespace conclave::replica {
namespace {

using ListedPeers = std::vector<ListedPeer>;

EmptyStart wait_because(std::string reason) {
  return {.kind = EmptyStart::Kind::wait, .reason = std::move(reason)};
}

template <class Fits>
std::string names_of_peers(const ListedPeers& peers, const Fits& fits) {
  std::vector<std::string> names;
  for (const ListedPeer& peer : peers) {
    if (fits(peer)) names.push_back(peer.founder.name);
  }
  return joined(names, ", ");
}

bool has_no_history(const ClusterDescription& answer) {
  const Phase phase = answer.standing.phase;
  return phase == Phase::empty || phase == Phase::founding;
}

bool holds_data(const ListedPeer& peer) {
  return peer.answer && !has_no_history(*peer.answer) && !peer.answer->membership.empty();
}

// Also compares the member's id, because a stale DNS record may point to another member.
bool founds_same_cluster(const EmptyMember& member, const ListedPeer& peer) {
  if (!peer.answer) return false;
  const ClusterDescription& answer = *peer.answer;
  return has_no_history(answer) && answer.cluster_id == member.cluster_id &&
         answer.standing.member == peer.founder.id;
}

// A leader keeps its role briefly after losing its majority, so check its links too.
bool has_running_majority(const ClusterDescription& answer) {
  const Standing& standing = answer.standing;
  const std::set<raft::NodeId>& voters = answer.membership.config().voters;
  const std::ptrdiff_t running = std::ranges::count_if(voters, [&](raft::NodeId voter) {
    return voter == standing.member || standing.linked.contains(voter);
  });
  return standing.phase == Phase::with_leader && 2 * running > std::ssize(voters);
}

// In a cluster of two voters, there is no majority without the empty member. But the other voter
// has every committed entry, so recovering from it is safe; see raft::Node::counts_voteless().
bool is_other_of_pair(const EmptyMember& member, const ClusterDescription& answer) {
  const raft::ConfigState& config = answer.membership.config();
  const Member* self = find_by_peer_urls(answer.membership, member.founder.peer_urls);
  return config.voters.size() == 2 && self != nullptr && config.is_voter(self->id) &&
         config.is_voter(answer.standing.member);
}

EmptyStart decide_for_new(const EmptyMember& member, const ListedPeers& peers) {
  for (const ListedPeer& peer : peers) {
    if (!peer.answer || has_no_history(*peer.answer)) continue;
    if (peer.answer->cluster_id != member.cluster_id) {
      return wait_because(
          peer.founder.name + " has the data of another cluster, " + hex(peer.answer->cluster_id) +
          ", so this member founds none. To join that cluster, run conclave member add, and start "
          "this member with --initial-cluster-state existing or auto. To replace that cluster, "
          "stop its members, move their data away, and restart this member");
    }
    if (auto known = check_member(peer.answer->membership, member.founder.id, 0); !known) {
      return {.kind = EmptyStart::Kind::refuse, .reason = known.error()};
    }
  }
  return {};
}

EmptyStart enter_cluster(const EmptyMember& member, const ClusterDescription& cluster,
                         const ListedPeers& peers) {
  const Member* self = find_by_peer_urls(cluster.membership, member.founder.peer_urls);
  if (self == nullptr) {
    return wait_because(
        "a cluster is running, but does not list this member; add it with: conclave member add " +
        member.founder.name + " --peer-urls " + joined(member.founder.peer_urls, ","));
  }
  const std::string linked = names_of_peers(peers, [self](const ListedPeer& peer) {
    return peer.answer && peer.answer->standing.linked.contains(self->id);
  });
  if (!linked.empty()) {
    return wait_because("another process is still connected to " + linked +
                        " as this member; stop that process");
  }
  return {.kind = EmptyStart::Kind::recover, .cluster = cluster, .self = *self};
}

// Says why this member can neither found a cluster nor join one.
std::string describe_obstacle(const EmptyMember& member, const ListedPeers& peers) {
  const std::string silent = names_of_peers(peers, [](const ListedPeer& peer) {
    return !peer.answer || (!has_no_history(*peer.answer) && !holds_data(peer));
  });
  if (const std::string holders = names_of_peers(peers, holds_data); !holders.empty()) {
    return "the cluster of " + holders + " has data, but no majority" +
           (silent.empty() ? "" : ", and there is no answer from " + silent) +
           ". Start the other members that have data. If their data are lost for good, restart "
           "one member that has data with --force-new-cluster, or use conclave snapshot restore";
  }
  if (!silent.empty()) {
    return "no answer from " + silent +
           "; a cluster is founded only when every member of --initial-cluster has answered"
           ". If this cluster has never run, you can found it without them: start each of the "
           "other members once with --initial-cluster-state new";
  }
  const auto differs = [&](const ListedPeer& peer) { return !founds_same_cluster(member, peer); };
  return "the answers from " + names_of_peers(peers, differs) +
         " do not fit: give all members the same --initial-cluster and --initial-cluster-token, "
         "and check that each peer URL leads to its member";
}

// A peer that has received a vote or an entry from this member is past the phase `founding`. So if
// no peer is past that phase, this member has never voted or acknowledged an entry, unless the
// peers were wiped too.
EmptyStart decide_for_auto(const EmptyMember& member, const ListedPeers& peers) {
  const auto agrees = [&](const ListedPeer& peer) { return founds_same_cluster(member, peer); };
  if (std::ranges::all_of(peers, agrees)) return {};
  const ClusterDescription* newest = nullptr;
  for (const ListedPeer& peer : peers) {
    if (!peer.answer || !holds_data(peer)) continue;
    const ClusterDescription& answer = *peer.answer;
    if (!has_running_majority(answer) && !is_other_of_pair(member, answer)) continue;
    if (newest != nullptr && newest->cluster_id != answer.cluster_id) {
      return wait_because(names_of_peers(peers, holds_data) +
                          " belong to different clusters; stop the members of the wrong one");
    }
    if (newest == nullptr || answer.standing.applied > newest->standing.applied) newest = &answer;
  }
  if (newest == nullptr) return wait_because(describe_obstacle(member, peers));
  return enter_cluster(member, *newest, peers);
}

}  // namespace

EmptyStart decide_empty_start(const EmptyMember& member, const std::vector<ListedPeer>& peers) {
  EmptyStart start =
      member.is_state_auto ? decide_for_auto(member, peers) : decide_for_new(member, peers);
  if (start.kind == EmptyStart::Kind::found && member.is_state_auto) {
    CONCLAVE_CHECK(std::ranges::none_of(peers, holds_data), "no cluster is founded beside data");
  } else if (start.kind == EmptyStart::Kind::recover) {
    CONCLAVE_CHECK(member.is_state_auto && start.cluster.membership.find(start.self.id) != nullptr,
                   "only a listed member under `auto` recovers");
  }
  return start;
}

std::optional<std::uint64_t> incarnation_to_take_over(const ClusterDescription& cluster,
                                                      raft::NodeId member,
                                                      std::uint64_t data_incarnation) {
  const Member* listed = cluster.membership.find(member);
  if (listed == nullptr || cluster.membership.accepts(member, data_incarnation)) return {};
  return listed->data_incarnation;
}

const Member* find_by_peer_urls(const Membership& membership,
                                const std::vector<std::string>& urls) {
  const std::vector<Member> members = membership.all();
  for (const Member& member : members) {
    if (std::ranges::is_permutation(member.peer_urls, urls)) return membership.find(member.id);
  }
  // Exact matches come first, since earlier releases allowed one address in two spellings.
  for (const Member& member : members) {
    if (are_same_addresses(member.peer_urls, urls)) return membership.find(member.id);
  }
  return nullptr;
}

Result<void, std::string> check_member(const Membership& membership, raft::NodeId member,
                                       std::uint64_t data_incarnation) {
  if (membership.accepts(member, data_incarnation)) return {};
  if (membership.removed(member)) {
    return "member " + hex(member) +
           " was removed from the cluster; one that is added anew begins with an empty data "
           "directory";
  }
  return "member " + hex(member) + " has come back without its data: remove it (conclave " +
         "member remove " + hex(member) + "), and add it again with an empty data directory. " +
         "Or start it with an empty one and --initial-cluster-state auto";
}

}  // namespace conclave::replica
