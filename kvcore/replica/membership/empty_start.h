#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "conclave/raft/types.h"
#include "conclave/replica/membership/membership.h"

namespace conclave::replica {

// This file decides what a member with an empty data directory does (StartKind::first). The member
// may be new, or it may have lost its volume, and with it its votes and acknowledged entries. The
// directory cannot tell these cases apart, so the member first asks its peers.

// The stage of a member's startup. The numbers are sent to other members, so do not change them.
enum class Phase : std::uint8_t {
  without_leader = 0,  // the member has data, or must assume that its cluster has data
  with_leader = 1,     // the member has applied an entry from the current Raft leader's term
  founding = 2,        // the member has only the initial state, and has seen no vote or entry
  empty = 3,           // the member has no data, and is asking its own peers
};

// The state that a member reports about itself to a peer.
struct Standing {
  raft::NodeId member = 0;  // an empty member reports the id that it would have as a founder
  Phase phase = Phase::without_leader;
  raft::Index applied = 0;
  std::set<raft::NodeId> linked{};  // the peers to which this member is connected
};

// A member's response to a peer that has no data and asks about the cluster.
struct ClusterDescription {
  std::uint64_t cluster_id = 0;  // an empty member reports the id that it would give a new cluster
  Membership membership;
  Standing standing{};
};

// One of the other members of --initial-cluster.
struct ListedPeer {
  Member founder;                              // the peer's record if it founded a new cluster
  std::optional<ClusterDescription> answer{};  // nullopt if the peer has not answered
};

struct EmptyMember {
  bool is_state_auto = false;    // true if --initial-cluster-state is `auto`, false if `new`
  std::uint64_t cluster_id = 0;  // the id of the cluster that this member would found
  Member founder;                // this member's record in that new cluster
};

struct EmptyStart {
  enum class Kind : std::uint8_t {
    found,
    recover,  // get the data from the peers, and do not vote until then; see recovery.h
    wait,     // ask the peers again later
    refuse,
  };

  Kind kind = Kind::found;
  std::string reason{};  // tells the operator why the member waits or refuses to start

  // For Kind::recover, these are the running cluster and this member's record in it. The member
  // must adopt the record's data_incarnation unless it is 0, because the peers accept no other.
  ClusterDescription cluster{};
  Member self{};
};

// Decides whether an empty member founds a cluster, recovers, waits or refuses to start. All
// answers in `peers` must date from after the member found its directory empty.
//
// With --initial-cluster-state=auto, a member never founds a cluster while a peer reports data,
// because a founder may vote at once. A member recovers only with `auto`, and only if the cluster
// lists it as a member.
EmptyStart decide_empty_start(const EmptyMember& member, const std::vector<ListedPeer>& peers);

// Handles a member that lost its volume before the entry with its first data incarnation was
// committed. It starts to recover with a new incarnation, which the peers refuse once they apply
// that entry. This applies only with --initial-cluster-state=auto, before the member may vote.
//
// Returns the incarnation with which to restart the recovery, or nullopt if `cluster` accepts the
// member or does not list it. Call decide_empty_start() before using the result, because another
// process may be using that incarnation.
std::optional<std::uint64_t> incarnation_to_take_over(const ClusterDescription& cluster,
                                                      raft::NodeId member,
                                                      std::uint64_t data_incarnation);

// Returns the member that has these peer URLs, or null if there is none.
const Member* find_by_peer_urls(const Membership& membership, const std::vector<std::string>& urls);

// Fails with the reason if the cluster rejects this member with this data directory.
Result<void, std::string> check_member(const Membership& membership, raft::NodeId member,
                                       std::uint64_t data_incarnation);

}  // namespace conclave::replica
