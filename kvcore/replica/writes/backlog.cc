#include "conclave/replica/writes/backlog.h"

#include <algorithm>

namespace conclave::replica {

bool Backlog::has_more() const {
  const raft::Index applied = core_.state.applied_index();
  // While a snapshot is being installed, the log begins beyond the applied index, so apply nothing.
  if (applied >= last_ || applied < core_.raft.log().compacted().index) return false;
  // New proposals are refused long before this limit. But an entry that copies values adds far more
  // than its own size, and a member that catches up gets many such entries at once.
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
  if (has_request && !goes_on && !parse(entry)) return unreadable_entry(entry.index);
  if (has_request && !core_.state.prepare(proposal(), slice_)) return nullptr;
  // The store gets a batch only between two entries. So stop applying after an entry that needed
  // several work slices, or a series of long entries would starve the store.
  if (goes_on) slice_ = {};
  slice_.take(mvcc::WalkBudget::kWorkOfChange, entry.payload.size());
  return &entry;
}

bool Backlog::parse(const raft::Entry& entry) {
  if (parsed_.use_count() != 1) parsed_ = std::make_shared<Parsed>();
  auto& arena = parsed_->arena.emplace(parsed_->block.data(), parsed_->block.size());
  parsed_->proposal = Proposal::default_instance().New(&arena);
  return parse_proposal(entry.payload, *parsed_->proposal);
}

}  // namespace conclave::replica
