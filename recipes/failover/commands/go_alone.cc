#include "conclave/failover/commands/go_alone.h"

#include <utility>

#include "conclave/failover/rules/alone.h"

namespace conclave::election {

GoAloneMachine::GoAloneMachine(GoAloneConfig config)
    : OperatorMachine(config.name, config.deadline), config_(std::move(config)) {}

void GoAloneMachine::step(Clocks clocks, const Snapshot& snapshot) {
  // A write may have been applied although its response was lost.
  if (may_be_stored_ && snapshot.alone && snapshot.alone_revision != earlier_request_) {
    is_stored_ = true;
  }
  if (!may_send()) return;
  is_stored_ ? check_outcome(clocks.now, snapshot) : ask(clocks, snapshot);
}

void GoAloneMachine::ask(Clocks clocks, const Snapshot& snapshot) {
  if (snapshot.history.pause) return fail(Errc::would_block, config_.name + " is paused");
  if (snapshot.pending_request() != nullptr) {
    return fail(Errc::would_block, "a hand-over is under way");
  }
  const Place* leader = snapshot.acting_leader();
  if (leader == nullptr) return fail(Errc::not_found, "nobody leads " + config_.name);
  if (const std::string why = why_not_alone(snapshot); !why.empty()) {
    return fail(Errc::mismatch, why);
  }
  const Entry& entry = leader->entry.value();
  const std::string unbound = candidate_ignoring_copies(snapshot, entry);
  if (!unbound.empty() && !config_.force) {
    return fail(Errc::refused, unbound + " campaigns without --copies " +
                                   std::to_string(entry.copies) +
                                   ", so it could be promoted without the leader's writes; give "
                                   "it that flag, --forget it, or accept the risk with --force");
  }
  leader_key_ = leader->kv.key;
  earlier_request_ = snapshot.alone_revision;
  const Signal request{.key = leader_key_, .by_operator = true, .since_ms = clocks.wall_ms};
  Txn txn;
  txn.compares = {created_at(leader_key_, leader->kv.create_revision),
                  modified_at(keys_.alone, earlier_request_)};
  txn.success.emplace_back(Put{.key = keys_.alone, .value = request.encode()});
  send(clocks.now, snapshot, std::move(txn));
}

void GoAloneMachine::check_outcome(Instant now, const Snapshot& snapshot) {
  if (failure_ && !snapshot.alone) {
    return end(Error{Errc::refused, *failure_ + "; the request is withdrawn"});
  }
  const Place* leader = snapshot.acting_leader();
  if (leader == nullptr || !snapshot.is_head(leader_key_) || !leader->entry) {
    return end(Error{Errc::refused,
                     "the leader's term has ended meanwhile; if the same candidate "
                     "leads next, it goes on alone"});
  }
  // The leader deletes the request when enough replicas have caught up.
  if (!snapshot.alone) return end(GoneAlone{.leader = leader->leader(), .is_alone = false});
  const Entry& entry = *leader->entry;
  // The leader's status is updated by its health checks, so wait until it shows the new setting.
  if (!failure_ && entry.alone.confirmed_request == snapshot.alone_revision &&
      entry.notes.copies < entry.copies) {
    return end(GoneAlone{.leader = leader->leader(), .is_alone = true});
  }
  if (!failure_ && entry.alone.failed_request == snapshot.alone_revision) {
    failure_ = "set-copies has failed on " + leader->label() +
               (entry.notes.hook_error.empty() ? "" : " (" + entry.notes.hook_error + ")");
  }
  if (!failure_) return;
  // Withdraw the request. Otherwise the leader would keep trying, and might go on alone later, when
  // nobody expects it.
  Txn txn;
  txn.success.emplace_back(Delete{.key = keys_.alone});
  send(now, snapshot, std::move(txn));
}

}  // namespace conclave::election
