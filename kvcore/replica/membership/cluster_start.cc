#include "conclave/replica/membership/cluster_start.h"

#include <string>

#include "conclave/base/check.h"
#include "conclave/base/text/format.h"
#include "conclave/replica/core.h"
#include "conclave/replica/membership/cluster_level.h"
#include "conclave/replica/membership/empty_start.h"
#include "conclave/replica/writes/proposal.h"
#include "conclave/replica/writes/state_machine.h"

namespace conclave::replica {
namespace {

Result<void> apply_change_of_members(StateMachine& state, const raft::Entry& entry) {
  const Result<raft::ConfigChange> change = raft::decode_config_change(entry.payload);
  Proposal proposal;
  if (!change || !parse_proposal(change->context, proposal)) return unreadable_entry(entry.index);
  const raft::ConfigState before = state.membership().config();
  const Result<raft::ConfigState> after = raft::apply_change(before, *change);
  const bool changes_members = after && proposal.has_member_change();
  state.apply_config(entry, after ? *after : before,
                     changes_members ? &proposal.member_change() : nullptr);
  return {};
}

Result<void> apply(StateMachine& state, const raft::Entry& entry) {
  if (entry.index != state.applied_index() + 1) {
    return Error{Errc::corrupt,
                 formatted("log: entry {} follows, but the store has applied only {}", entry.index,
                           state.applied_index())};
  }
  if (entry.kind == raft::EntryKind::config_change) return apply_change_of_members(state, entry);
  if (entry.payload.empty()) {
    state.skip(entry);
    return {};
  }
  Proposal proposal;
  if (!parse_proposal(entry.payload, proposal)) return unreadable_entry(entry.index);
  const Result<StateMachine::Outcome> outcome = state.apply(entry, proposal, nullptr);
  if (!outcome) return outcome.error();
  if (!proposal.has_alone()) return {};
  // The member's stored record is newer than the options of its first start, so prefer the record.
  const Alone& alone = proposal.alone();
  const Member given = member_of_record(alone.self());
  const Member* known = state.membership().find(given.id);
  Member self = known != nullptr ? *known : given;
  if (!alone.peer_urls().empty()) {
    self.peer_urls.assign(alone.peer_urls().begin(), alone.peer_urls().end());
  }
  state.keep_only(self, alone.revision_bump(), alone.lineage());
  const Membership& left = state.membership();
  CONCLAVE_CHECK(left.config() == raft::ConfigState{.voters = {self.id}} && !left.removed(self.id),
                 "a member that goes on alone is the only voter");
  return {};
}

// The index of the last force_new_cluster_entry() after `applied`; 0: there is none.
raft::Index last_forced_index(std::span<const raft::Entry> log, raft::Index applied) {
  constexpr std::size_t kForcedEntryBytesMax = 64 << 10;
  Proposal proposal;
  for (auto entry = log.rbegin(); entry != log.rend() && entry->index > applied; ++entry) {
    if (entry->kind == raft::EntryKind::normal && entry->payload.size() <= kForcedEntryBytesMax &&
        parse_proposal(entry->payload, proposal) && proposal.has_alone()) {
      return entry->index;
    }
  }
  return 0;
}

}  // namespace

Result<void> apply_log(StateMachine& state, std::span<const raft::Entry> log, raft::Index last) {
  for (const raft::Entry& entry : log) {
    if (entry.index <= state.applied_index() || entry.index > last) continue;
    if (Result<void> applied = apply(state, entry); !applied) return applied;
  }
  return {};
}

Result<std::shared_ptr<const mvcc::Batch>> rebuild_store(const mvcc::Storage& storage,
                                                         const std::vector<Member>& founders,
                                                         std::span<const raft::Entry> log,
                                                         raft::Index committed) {
  StateMachine state(storage);
  if (Result<void> loaded = state.load(); !loaded) return loaded.error();
  state.begin(Membership(founders), kFounding.index, kFounding.term);
  if (Result<void> applied = apply_log(state, log, committed); !applied) return applied.error();
  return state.take_batch();
}

std::vector<Proposal> first_proposals(const Core& core) {
  if (core.awaits_auth()) {
    std::vector<Proposal> steps(4);
    steps[0].mutable_role_add()->set_name("root");
    steps[1].mutable_user_add()->set_name("root");
    steps[1].mutable_user_add()->mutable_options()->set_no_password(true);
    steps[2].mutable_user_grant_role()->set_user("root");
    steps[2].mutable_user_grant_role()->set_role("root");
    steps[3].mutable_auth_enable();
    return steps;
  }
  if (!core.is_undated()) return {};
  const raft::Log& log = core.raft.log();
  for (raft::Index index = core.state.applied_index() + 1; index <= log.last_index(); ++index) {
    if (!log.at(index).payload.empty()) return {};  // an earlier leader has decided the bump
  }
  const std::int64_t lag =
      core.options.microseconds_since_1970() - core.state.store().current_revision();
  if (lag <= 0 && core.state.membership().dating() != Dating::required) return {};
  Proposal raise;
  raise.set_revision_bump(lag > 0 ? lag : kRevisionBump);
  return {raise};
}

bool outlasts_restore(const Membership& running, const Membership& restored, const Member& self) {
  const auto majority = [](const Membership& one) { return one.config().voters.size() / 2 + 1; };
  return !running.empty() && find_by_peer_urls(running, self.peer_urls) == nullptr &&
         majority(running) + majority(restored) <= restored.config().voters.size();
}

// The entry raises the cluster to this member's level, which is safe because no other member is
// left. The entry's version also keeps older releases from skipping it.
raft::Entry force_new_cluster_entry(raft::LogPosition last, const Member& self,
                                    std::int64_t revision_bump, std::uint64_t lineage,
                                    const std::vector<std::string>& peer_urls) {
  Proposal proposal = level_proposal(kOwnLevel);
  *proposal.mutable_alone()->mutable_self() = record_of(self);
  proposal.mutable_alone()->set_revision_bump(revision_bump);
  proposal.mutable_alone()->set_lineage(lineage);
  proposal.mutable_alone()->mutable_peer_urls()->Add(peer_urls.begin(), peer_urls.end());
  return {.term = last.term + 1, .index = last.index + 1, .payload = proposal.SerializeAsString()};
}

Result<std::shared_ptr<const mvcc::Batch>> apply_force_new_cluster(
    const mvcc::Storage& storage, std::span<const raft::Entry> log) {
  const Result<raft::Index> stored = StateMachine::stored_index(storage);
  if (!stored) return stored.error();
  const raft::Index last = last_forced_index(log, *stored);
  if (last == 0) return std::shared_ptr<const mvcc::Batch>();
  StateMachine state(storage);
  if (Result<void> loaded = state.load(); !loaded) return loaded.error();
  if (Result<void> applied = apply_log(state, log, last); !applied) return applied.error();
  return state.take_batch();
}

}  // namespace conclave::replica
