#include "conclave/replica/writes/backlog.h"

#include <algorithm>
#include <string>

#include "conclave/replica/replica.h"

namespace conclave::replica {

bool Backlog::has_more() const {
  const raft::Index applied = core_.state.applied_index();
  // The log begins beyond the state while a snapshot is being installed, which replaces both.
  if (applied >= last_ || applied < core_.raft.log().compacted().index) return false;
  // Proposals stop long before this. But entries that copy values make far more than their own
  // size, and a member that catches up gets many of them at once.
  return core_.state.is_amid_entry() ||
         core_.state.store().uncommitted_growth_bytes() / 4 < core_.options.max_uncommitted_bytes;
}

raft::Index Backlog::blocked_entry() const {
  const raft::Index next = core_.state.applied_index() + 1;
  const bool is_committed = next <= std::max(leader_commit_, core_.raft.log().committed());
  return is_committed && !has_more() ? next : 0;
}

Result<const raft::Entry*> Backlog::prepare_next() {
  const raft::Entry& entry = core_.raft.log().at(core_.state.applied_index() + 1);
  const bool goes_on = core_.state.is_amid_entry();
  const bool has_request = entry.kind == raft::EntryKind::normal && !entry.payload.empty();
  if (has_request && !goes_on && !parse(entry)) {
    return Error{Errc::corrupt, "log entry " + std::to_string(entry.index) + " cannot be read"};
  }
  if (has_request && !core_.state.prepare(proposal(), slice_)) return nullptr;
  // Batches for the store are taken between entries only. So a slice ends with an entry that took
  // several, or a row of such entries would keep the store waiting.
  if (goes_on) slice_ = {};
  slice_.take(mvcc::WalkBudget::kWorkOfChange, entry.payload.size());
  return &entry;
}

bool Backlog::parse(const raft::Entry& entry) {
  if (parsed_.use_count() != 1) parsed_ = std::make_shared<Parsed>();
  auto& arena = parsed_->arena.emplace(parsed_->block.data(), parsed_->block.size());
  parsed_->proposal = google::protobuf::Arena::CreateMessage<Proposal>(&arena);
  return parse_proposal(entry.payload, *parsed_->proposal);
}

Result<void> Replica::apply_slice(Instant now) {
  raft::Index last_applied = 0;
  while (backlog_.can_continue()) {
    const Result<const raft::Entry*> entry = backlog_.prepare_next();
    if (!entry) return entry.error();
    if (*entry == nullptr) break;
    last_applied = (*entry)->index;
    if (Result<void> applied = apply(**entry, now); !applied) return applied;
    core_.clock.note_observed(now);
  }
  if (last_applied != 0) core_.raft.applied(last_applied);
  return {};
}

void Replica::answer_applied(const PendingCalls::Pending& call, const Proposal& proposal,
                             StateMachine::Outcome& outcome, Instant now) {
  if (outcome.refusal) return core_.answer(call.id, outcome.refusal);
  core_.fill_header(&header_of(*call.response));
  if (outcome.rest_of_response) {
    outcome.rest_of_response->keep(backlog_.keep_proposal());
    reads_.complete_write(call.id, call.response, *outcome.rest_of_response, backlog_.slice(), now);
  } else if (proposal.has_compact() && proposal.compact().physical()) {
    compactions_.await_removal(call.id, proposal.compact().revision(), call.deadline);
  } else {
    core_.answer(call.id, std::nullopt);
  }
}

}  // namespace conclave::replica
