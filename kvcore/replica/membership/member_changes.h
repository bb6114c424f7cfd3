#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "conclave/replica/core.h"
#include "conclave/replica/membership/contacts.h"
#include "conclave/replica/membership/elections.h"

namespace conclave::replica {

// Carries out an operator's changes of the membership and transfers of the leadership.
//
// Invariants:
// - Only the leader judges a change, because only it knows which members are reachable.
// - A change concerns one member, and needs no joint configuration. The rules that protect the
//   quorum count on that.
class MemberChanges {
 public:
  MemberChanges(Core& core, Elections& elections, Instant now)
      : core_(core), elections_(elections), contacts_(core.options.election_timeout(), now) {}

  // Tracks which members are reachable. The leader uses it to refuse unsafe changes.
  Contacts& contacts() { return contacts_; }

  // Appends a change to the log. Only for the leader. `payload`: the whole proposal. Only one
  // change is in flight at a time, so what is checked here still holds when it is applied.
  api::Reply<void> propose(const MemberChange& change, std::string payload, Instant now);
  // Call this when `member` has replied to its RemovalNotice.
  void may_remove(raft::NodeId member);
  // Fills in the response of the call once the change is applied.
  void fill(const MemberChange& change, google::protobuf::Message& response) const;

  // Begins to hand the leadership to `to`; the call is answered when another member leads.
  api::Reply<void> move_leader(RequestId id, raft::NodeId to, Instant now);
  void answer_moves();

  std::size_t callers() const { return moves_.size(); }
  void expire(Instant now);
  void abandon(api::Refusal refusal);

 private:
  struct LeaderMove {
    RequestId id;
    raft::NodeId to;
    Instant deadline;
  };

  struct Notice {
    Instant sent;
    bool is_answered = false;
  };

  bool has_had_notice(raft::NodeId member, Instant now);
  api::Reply<void> check(const MemberChange& change, Instant now) const;
  api::Reply<void> check_addition(const etcdserverpb::Member& member, Instant now) const;
  api::Reply<void> check_removal(const Member& member, Instant now) const;
  api::Reply<void> check_promotion(const Member& member) const;
  bool is_there(raft::NodeId member, Instant now) const;
  bool is_steady(raft::NodeId member, Instant now) const;
  template <class Fits>
  std::size_t count_voters(const Fits& fits) const;
  std::size_t voters_started() const;
  std::size_t voters_steady(Instant now) const;

  Core& core_;
  Elections& elections_;
  Contacts contacts_;
  std::vector<LeaderMove> moves_;
  std::map<raft::NodeId, Notice> notices_;  // of the removals that are asked for
};

}  // namespace conclave::replica
