#pragma once

#include <optional>
#include <unordered_set>
#include <utility>
#include <vector>

#include "conclave/base/random.h"
#include "conclave/raft/node.h"
#include "conclave/replica/leases/cluster_clock.h"
#include "conclave/replica/membership/peer_levels.h"
#include "conclave/replica/options.h"
#include "conclave/replica/output.h"
#include "conclave/replica/storage/stall_detector.h"
#include "conclave/replica/writes/state_machine.h"

namespace conclave::replica {

// What all parts of a replica work on. Each part owns the rest of its state itself.
struct Core {
  Core(Options options_, raft::InitialState initial, StateMachine state_, Random random_);

  const Options options;
  Random random;
  raft::Node raft;
  StateMachine state;
  ClusterClock clock;
  PeerLevels peer_levels;
  Output output;
  std::vector<Answer> own_answers;  // see OwnCalls
  // The writes that are applied, but whose responses are still being read.
  std::unordered_set<RequestId> carried_out;
  bool draining = false;      // new requests are refused, while those under way are still answered
  Stall stall;                // as of the last tick
  bool is_disk_slow = false;  // likewise
  // Likewise: the voters with which this member has long had no link, although others have one.
  std::vector<std::string> missing_links;
  // The entry up to which this run has compacted the log. An append may still follow that entry.
  raft::Index compacted_index = 0;
  std::uint32_t compacted_digest = 0;

  bool leads() const { return raft.role() == raft::Role::leader; }
  bool has_leader() const { return raft.leader() != 0; }
  // Whether the cluster has members other than this one.
  bool is_grouped() const;
  // Whether the state has ever had the cluster's keys and users. Until then it must answer nothing.
  bool has_data() const;
  bool is_undated() const { return state.membership().dating() != Dating::done; }
  // Whether the cluster is new, and Options::initial_auth has still to be carried out.
  bool awaits_auth() const;
  // This member knows a leader, and has applied an entry of that leader's term.
  bool is_ready() const { return has_leader() && state.applied_term() == raft.term(); }
  // Whether this member can propose now: it knows a leader and, if it is the leader itself, is not
  // transferring leadership.
  bool may_send() const { return has_leader() && (!leads() || raft.transferring_to() == 0); }

  void answer(RequestId id, api::Reply<void> reply) { answer({id, reply}); }
  void answer(const Answer& answer) {
    if (!carried_out.empty()) return answer_carried_out(answer);
    (is_own_call(answer.id) ? own_answers : output.answers).push_back(answer);
  }
  void send(raft::NodeId to, PeerContent content) {
    Output::PeerMessage& message = output.to_peers.emplace_back();
    message.to = to;
    message.content = std::move(content);
  }
  // Fills in every field but the revision.
  void fill_header(etcdserverpb::ResponseHeader* header) const;
  // The same with the revision of the applied state.
  void fill_current_header(etcdserverpb::ResponseHeader* header) const;

 private:
  void answer_carried_out(Answer answer);
};

}  // namespace conclave::replica
