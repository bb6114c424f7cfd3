#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "conclave/raft/types.h"
#include "conclave/replica/membership/membership.h"

namespace conclave::replica {

// What a member with an empty data directory does (StartKind::first of start_kind.h).
//
// The directory does not say whether the member is new or has lost its volume, and with it its
// votes and the entries that it had acknowledged. So the member asks the listed peers first.

// How far a member has come. The numbers are sent to other members.
enum class Phase : std::uint8_t {
  without_leader = 0,  // it has a history, or has to assume that its cluster has one
  with_leader = 1,     // and it has applied an entry of that leader's term
  founding = 2,        // it has the founders' first state, and has seen neither vote nor entry
  empty = 3,           // it has no data, and is asking its own peers
};

// What a member says about itself.
struct Standing {
  raft::NodeId member = 0;  // of an empty member: the id that it would have as a founder
  Phase phase = Phase::without_leader;
  raft::Index applied = 0;
  std::set<raft::NodeId> linked{};  // the members with which it has a link
};

// A member's answer to one that has no data.
struct ClusterDescription {
  std::uint64_t cluster_id = 0;  // of an empty member: the cluster that it would found
  Membership membership;
  std::optional<Standing> standing{};  // an outdated member may send none
};

// One of the other members of --initial-cluster.
struct ListedPeer {
  Member founder;                              // as it would be in a new cluster
  std::optional<ClusterDescription> answer{};  // empty: it has not answered
};

struct EmptyMember {
  bool is_state_auto = false;    // else --initial-cluster-state is `new`
  std::uint64_t cluster_id = 0;  // of the cluster that it would found
  Member founder;                // itself, as it would be in that cluster
};

struct EmptyStart {
  enum class Kind : std::uint8_t {
    found,
    recover,  // as a damaged member does, without a vote at first; see recovery.h
    wait,     // and ask again
    refuse,
  };

  Kind kind = Kind::found;
  std::string reason{};  // to wait or to refuse, for the operator

  // To recover: the cluster, and this member's record in it. The member has to take over the
  // record's data_incarnation, unless that is 0, since the others accept no other.
  ClusterDescription cluster{};
  Member self{};
};

// Decides from answers that were all given after the member found its directory empty. The server
// and the simulation both ask this.
//
// Invariants, whatever the peers answer:
// - Under `auto`, no member founds a cluster, and so votes at once, while a peer reports data.
// - A member recovers only under `auto`, and only as a member that the cluster lists.
EmptyStart decide_empty_start(const EmptyMember& member, const std::vector<ListedPeer>& peers);

// A member can lose its volume while the entry with its first incarnation is still uncommitted. It
// then recovers with a new incarnation, and the others refuse it once they apply that entry.
// For a member under `auto` that has no vote yet, this returns the incarnation with which to begin
// the recovery again. It returns nothing if `cluster` accepts the member as it is, or does not list
// it. Ask decide_empty_start() before you use the result, since another process may be using it.
std::optional<std::uint64_t> incarnation_to_take_over(const ClusterDescription& cluster,
                                                      raft::NodeId member,
                                                      std::uint64_t data_incarnation);

// The member that has these peer URLs; null if there is none.
const Member* find_by_peer_urls(const Membership& membership, const std::vector<std::string>& urls);

// Why the cluster does not accept the member with this data directory, if it does not.
std::optional<std::string> reason_to_refuse(const Membership& membership, raft::NodeId member,
                                            std::uint64_t data_incarnation);

}  // namespace conclave::replica
