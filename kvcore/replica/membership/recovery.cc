#include "conclave/replica/membership/recovery.h"

#include <utility>

#include "conclave/base/check.h"

namespace conclave::replica {

bool Recovery::accepts(const raft::Message& message, Instant now) {
  const bool is_heartbeat = message.kind == raft::MessageKind::heartbeat;
  if (!is_heartbeat && message.kind != raft::MessageKind::append) return true;
  const raft::Index presumed = is_heartbeat ? message.commit : message.log_index;
  const bool is_here = core_.raft.log().last_index() >= presumed;
  if (!core_.raft.voteless()) {
    // Only a heartbeat proves a loss: its commit index is never beyond what this member has
    // acknowledged, while an append may begin beyond the end of a sound log.
    log_lost_ = log_lost_ || (is_heartbeat && !is_here);
    return !log_lost_;
  }
  if (is_here) return true;
  const Duration pause = core_.options.election_timeout();
  if (told_leader_ != Instant{} && now - told_leader_ < pause) return true;
  told_leader_ = now;
  core_.output.to_peers.push_back({message.from, LogLost{}});
  return true;
}

void Recovery::proceed(Instant now) {
  CONCLAVE_CHECK(!log_lost_, "a voter that has lost acknowledged entries does not go on");
  if (!core_.raft.voteless()) return;
  CONCLAVE_CHECK(core_.raft.role() == raft::Role::follower, "a member without a vote only follows");
  propose_entry(now);
  if (!core_.has_leader()) return;
  // A member that the cluster refuses must stay without a vote, so that it can recover again.
  const Member& self = core_.options.self;
  if (!core_.state.membership().accepts(self.id, self.data_incarnation)) return;
  if (own_entry_applied_) core_.raft.regain_vote();
}

void Recovery::propose_entry(Instant now) {
  if (own_entry_applied_ || !core_.may_send() ||
      !core_.raft.config().contains(core_.options.self.id)) {
    return;
  }
  if (proposed_ != Instant{} && now - proposed_ < core_.options.election_timeout()) return;
  proposed_ = now;
  Proposal nothing;
  nothing.mutable_lease_renew();  // of no lease
  proposals_.propose_own(std::move(nothing), now);
}

}  // namespace conclave::replica
