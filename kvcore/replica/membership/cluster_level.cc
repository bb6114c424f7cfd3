#include "conclave/replica/membership/cluster_level.h"

#include <algorithm>
#include <vector>

#include "conclave/base/bytes.h"
#include "conclave/base/check.h"
#include "conclave/mvcc/walks/walk.h"
#include "conclave/replica/membership/cluster_start.h"

namespace conclave::replica {
namespace {

// The first level carries out a transaction whatever its compares cost, while later ones refuse it
// beyond a budget. This is half of that budget, since more keys may come before it is applied.
constexpr mvcc::WalkBudget kComparesOfAllLevels{.work = 1'000'000, .bytes = 64 << 20};

// The lengths of values are found key by key, so a compare of more values counts as costly.
constexpr std::size_t kWeighedValuesMax = 2048;

// Takes from the budget the most that the compares can cost, in whichever branch. It reads only
// the index, since the compares themselves would hold up the member.
void weigh_compares(const mvcc::Store& store, const etcdserverpb::TxnRequest& txn,
                    mvcc::WalkBudget& budget, std::size_t& values) {
  for (const etcdserverpb::Compare& compare : txn.compare()) {
    if (budget.spent()) return;
    const mvcc::KeyRange range(compare.key(), compare.range_end());
    const std::size_t keys = range.is_single() ? 1 : store.weigh(range, budget.work);
    budget.take(keys);
    if (compare.target() != etcdserverpb::Compare::VALUE) continue;
    values += keys;
    if (values > kWeighedValuesMax) budget = {};
    if (budget.spent()) return;
    budget.take(keys * mvcc::WalkBudget::kWorkOfValue, store.value_bytes(range));
  }
  for (const auto* branch : {&txn.success(), &txn.failure()}) {
    for (const etcdserverpb::RequestOp& operation : *branch) {
      if (operation.has_request_txn())
        weigh_compares(store, operation.request_txn(), budget, values);
    }
  }
}

bool has_costly_compares(const mvcc::Store& store, const etcdserverpb::TxnRequest& txn) {
  mvcc::WalkBudget budget = kComparesOfAllLevels;
  std::size_t values = 0;
  weigh_compares(store, txn, budget, values);
  return budget.spent();
}

bool may_lack_accounts_level(const PeerLevels& levels, const Member& member) {
  if (levels.last(member.id) == kFirstLevel) return true;
  if (levels.present(member.id) != kUnknownLevel) return false;
  // A member that has never started has no data, so it can still begin with any program.
  return member.data_incarnation != 0 && !levels.had_accounts_level(member.id);
}

std::vector<Member> blocking_members(const Core& core) {
  std::vector<Member> members = core.state.membership().all();
  std::erase_if(members, [&](const Member& member) {
    return member.id == core.options.self.id || !may_lack_accounts_level(core.peer_levels, member);
  });
  return members;
}

// Only kAccountsLevel and above mark a member's own entries as such. So the log tells the level of
// a member that is away while this one is upgraded.
void learn_levels_from_log(const raft::Log& log, PeerLevels& levels) {
  constexpr std::size_t kOwnEntryBytesMax = 4096;
  Proposal proposal;
  for (raft::Index index = log.first_index(); index <= log.last_index(); ++index) {
    const raft::Entry& entry = log.at(index);
    if (entry.kind != raft::EntryKind::normal || entry.payload.size() > kOwnEntryBytesMax) continue;
    if (parse_proposal(entry.payload, proposal) && proposal.by_member()) {
      levels.note_accounts_level(proposal.member());
    }
  }
}

}  // namespace

Level cluster_level(const StateMachine& state) {
  const Level recorded = state.membership().level();
  if (recorded >= kAccountsLevel) return recorded;
  const bool has_accounts = state.accounts().revision() > 1;
  const bool has_skipped_revisions = state.store().compact_revision() >= kRevisionBump;
  return has_accounts || has_skipped_revisions ? kAccountsLevel : kFirstLevel;
}

std::optional<api::Refusal> refuse_for_level(const Core& core, const Proposal& proposal) {
  if (!concerns_accounts(proposal) && !proposal.has_txn()) return std::nullopt;
  if (cluster_level(core.state) >= kAccountsLevel || !core.is_grouped()) return std::nullopt;
  if (blocking_members(core).empty()) return std::nullopt;
  if (proposal.has_txn() && !has_costly_compares(core.state.store(), proposal.txn())) {
    return std::nullopt;
  }
  return api::Refusal::upgrade_needed;
}

std::string upgrade_advice(const Core& core) {
  std::string advice;
  for (const Member& member : blocking_members(core)) {
    const std::string name = member.name.empty() ? "" : " (" + member.name + ")";
    const bool is_old = core.peer_levels.last(member.id) == kFirstLevel;
    advice +=
        (advice.empty() ? ": " : "; ") + std::string(is_old ? "upgrade" : "start") + " member " +
        hex(member.id) + name +
        (is_old ? ", which has level 1" : ", whose level is not known while it is unreachable");
  }
  if (advice.empty()) advice = ": the leader does not know that all members have level 2";
  return std::string(api::text_of(api::Refusal::upgrade_needed).text) + advice;
}

Proposal level_proposal(Level level) {
  Proposal proposal;
  proposal.set_version(format_version(level));
  proposal.set_level(level);
  proposal.mutable_lease_renew();  // of no lease
  return proposal;
}

LevelUpgrade::LevelUpgrade(Core& core, Proposals& proposals, Checkpoints& checkpoints)
    : core_(core),
      proposals_(proposals),
      checkpoints_(checkpoints),
      flushed_(core.state.membership().level()) {
  if (core_.is_grouped() && cluster_level(core_.state) < kAccountsLevel) {
    learn_levels_from_log(core_.raft.log(), core_.peer_levels);
  }
}

// A program that states no level records none either. So a member that has just been upgraded
// learns the level only from a new entry.
void LevelUpgrade::greeted(raft::NodeId peer, Level level) {
  const bool is_news = core_.peer_levels.present(peer) != level;
  if (is_news && level >= kStatedLevel && core_.state.membership().level() == kAccountsLevel) {
    repeats_ = true;
  }
  core_.peer_levels.greeted(peer, level);
}

bool LevelUpgrade::accepts(raft::NodeId peer) const {
  const Level level = core_.peer_levels.last(peer);
  return level == kUnknownLevel || level >= core_.state.membership().level();
}

// The lowest level of all members, learners included; kUnknownLevel if one is not linked.
Level LevelUpgrade::level_of_all() const {
  const raft::ConfigState& config = core_.state.membership().config();
  Level lowest = core_.options.level;
  for (const auto* group : {&config.voters, &config.voters_outgoing, &config.learners}) {
    for (const raft::NodeId id : *group) {
      if (id == core_.options.self.id) continue;
      lowest = std::min(lowest, core_.peer_levels.present(id));
    }
  }
  return lowest;
}

Level LevelUpgrade::level_to_propose() const {
  const Level present = cluster_level(core_.state);
  if (!core_.is_grouped() && present == kFirstLevel && !core_.options.rises_alone) return present;
  const Level all = level_of_all();
  // A follower's entry might arrive long after its decision. And below kStatedLevel the leader may
  // be one that proposes no level.
  if (all >= kStatedLevel && !core_.leads()) return present;
  return std::max(present, all);
}

void LevelUpgrade::proceed(Instant now) {
  const Level recorded = core_.state.membership().level();
  CONCLAVE_CHECK(recorded >= flushed_, "the recorded level never falls");
  // Older programs refuse the directory from the moment that the store has the level.
  if (recorded > flushed_) checkpoints_.flush();
  flushed_ = recorded;
  if (recorded >= core_.options.level || core_.options.level < kStatedLevel) return;
  if (!core_.is_ready() || !core_.may_send() || core_.draining) return;
  const Level level = level_to_propose();
  CONCLAVE_CHECK(level <= core_.options.level, "a member proposes no level above its own");
  const bool is_under_way =
      level == proposed_ && now - proposed_at_ < core_.options.election_timeout();
  if (!repeats_ && (level <= recorded || is_under_way)) return;
  repeats_ = false;
  proposed_ = level;
  proposed_at_ = now;
  proposals_.propose_own(level_proposal(level), now);
}

}  // namespace conclave::replica
