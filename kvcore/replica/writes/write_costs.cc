#include "conclave/replica/writes/write_costs.h"

#include <algorithm>
#include <iterator>

namespace conclave::replica {
namespace {

constexpr std::uint64_t kBytesPerWork = 128;
// The cost of reading a value from the storage, plus that of looking up its key here.
constexpr std::size_t kWorkOfComparedValue = 32;
// Values up to this size in the log are not tracked. Estimates assume this size for any key.
constexpr std::uint64_t kShortValueBytes = 1024;

}  // namespace

std::size_t WriteCosts::long_work() const {
  return 2 * std::max(core_.options.apply_slice.work, mvcc::WalkBudget::kWorkOfChange);
}

WriteCosts::Cost WriteCosts::of(const Proposal& proposal) {
  Cost cost;
  std::size_t weighed = 0;
  if (proposal.has_put()) {
    cost = of(proposal.put());
  } else if (proposal.has_txn()) {
    cost = of(proposal.txn(), weighed);
  } else if (proposal.has_delete_range()) {
    cost.work = work_of(proposal.delete_range(), weighed);
  } else if (proposal.has_lease_revoke()) {
    const lease::Lessor::Keys* keys = core_.state.lessor().keys(proposal.lease_revoke().id());
    if (keys != nullptr) cost.work = keys->size() * mvcc::WalkBudget::kWorkOfChange;
  }
  if (cost.work == 0 && cost.copied_bytes == 0) return cost;
  cost.work = std::min<std::size_t>(cost.work + cost.copied_bytes / kBytesPerWork, long_work());
  return cost;
}

// Only one branch is executed. `work` still counts both, since an overestimate merely delays.
WriteCosts::Cost WriteCosts::of(const etcdserverpb::TxnRequest& txn, std::size_t& weighed) {
  Cost cost;
  for (const etcdserverpb::Compare& compare : txn.compare()) cost.work += work_of(compare, weighed);
  for (const auto* branch : {&txn.success(), &txn.failure()}) {
    std::uint64_t copied_bytes = 0;
    for (const etcdserverpb::RequestOp& operation : *branch) {
      Cost part;
      if (operation.has_request_put()) part = of(operation.request_put());
      if (operation.has_request_txn()) part = of(operation.request_txn(), weighed);
      if (operation.has_request_delete_range()) {
        part.work = work_of(operation.request_delete_range(), weighed);
      }
      cost.work += part.work;
      copied_bytes += part.copied_bytes;
    }
    cost.copied_bytes = std::max(cost.copied_bytes, copied_bytes);
  }
  return cost;
}

// The value to be copied may come from an earlier entry that is not applied yet.
WriteCosts::Cost WriteCosts::of(const etcdserverpb::PutRequest& put) {
  if (!put.ignore_value()) return {};
  const std::uint64_t stored = core_.state.store().value_bytes({put.key(), {}});
  return {0, std::max(stored, value_bytes_in_flight(put.key()))};
}

std::size_t WriteCosts::work_of(const etcdserverpb::Compare& compare, std::size_t& weighed) const {
  const mvcc::KeyRange range(compare.key(), compare.range_end());
  if (compare.target() != etcdserverpb::Compare::VALUE) return weigh(range, 1, weighed);
  const std::size_t work = weigh(range, kWorkOfComparedValue, weighed);
  if (weighed >= long_work()) return work;
  return work + core_.state.store().value_bytes(range) / kBytesPerWork;
}

std::size_t WriteCosts::work_of(const etcdserverpb::DeleteRangeRequest& erase,
                                std::size_t& weighed) const {
  return weigh({erase.key(), erase.range_end()}, mvcc::WalkBudget::kWorkOfChange, weighed);
}

// Returns the work for a range in which each key costs `each`. `weighed` sums the work of the whole
// request, so that estimating can stop once the entry is known to be long.
std::size_t WriteCosts::weigh(const mvcc::KeyRange& range, std::size_t each,
                              std::size_t& weighed) const {
  if (range.is_single() || weighed >= long_work()) return 0;
  const std::size_t work = each * core_.state.store().weigh(range, long_work() / each + 1);
  weighed += work;
  return work;
}

std::uint64_t WriteCosts::value_bytes_in_flight(const std::string& key) {
  const raft::Log& log = core_.raft.log();
  const raft::Index applied = std::max(core_.state.applied_index(), log.compacted().index);
  if (applied >= log.last_index()) {
    long_values_.clear();
    read_ = {};
    return 0;
  }
  read_log();
  const auto found = long_values_.find(key);
  if (found != long_values_.end() && found->second.index > applied) return found->second.bytes;
  return std::min(kShortValueBytes, log.payload_bytes());
}

void WriteCosts::read_log() {
  const raft::Log& log = core_.raft.log();
  const raft::Index applied = std::max(core_.state.applied_index(), log.compacted().index);
  // Another leader may have replaced the entries that were read.
  if (read_.index <= applied || log.term_at(read_.index) != read_.term) {
    long_values_.clear();
    read_.index = applied;
  }
  for (raft::Index index = read_.index + 1; index <= log.last_index(); ++index) {
    const raft::Entry& entry = log.at(index);
    if (entry.kind != raft::EntryKind::normal || entry.payload.size() <= kShortValueBytes) continue;
    Proposal proposal;
    if (!parse_proposal(entry.payload, proposal)) continue;
    note_put(proposal.put(), index);
    note_puts(proposal.txn(), index);
  }
  read_ = {log.last_term(), log.last_index()};
  if (long_values_.size() <= prune_at_) return;
  std::erase_if(long_values_, [&](const auto& each) { return each.second.index <= applied; });
  prune_at_ = 2 * long_values_.size();
}

void WriteCosts::note_puts(const etcdserverpb::TxnRequest& txn, raft::Index index) {
  for (const auto* branch : {&txn.success(), &txn.failure()}) {
    for (const etcdserverpb::RequestOp& operation : *branch) {
      note_put(operation.request_put(), index);
      if (operation.has_request_txn()) note_puts(operation.request_txn(), index);
    }
  }
}

void WriteCosts::note_put(const etcdserverpb::PutRequest& put, raft::Index index) {
  if (put.value().size() <= kShortValueBytes) return;
  Sized& known = long_values_[put.key()];
  if (known.index <= core_.state.applied_index()) known.bytes = 0;
  known = {index, std::max<std::uint64_t>(known.bytes, put.value().size())};
}

// Short writes have a higher limit, so that they can overtake long writes. A long write also waits
// until the store has committed most earlier data, or other clients' writes would be refused.
bool WriteCosts::admits(std::size_t work, std::size_t in_flight) const {
  const std::size_t limit = long_work();
  if (work <= limit / 64) return work == 0 || in_flight < 16 * limit;
  if (in_flight + work >= 2 * limit) return false;
  return work < limit ||
         core_.state.store().uncommitted_growth_bytes() <= core_.options.max_uncommitted_bytes / 4;
}

api::Reply<void> WriteCosts::check(const Cost& cost) const {
  if (cost.copied_bytes == 0) return {};
  const Options& options = core_.options;
  if (cost.copied_bytes / 2 > std::max(options.max_uncommitted_bytes, options.max_request_bytes)) {
    return api::Refusal::request_too_large;
  }
  return has_room_(cost.copied_bytes) ? api::Reply<void>() : api::Refusal::no_space;
}

// As with other writes, the write that crosses the limit is still accepted.
api::Reply<void> WriteCosts::check_memory(const Cost& cost) const {
  if (cost.copied_bytes == 0) return {};
  const std::uint64_t ahead = copies_under_way() + core_.state.store().uncommitted_growth_bytes();
  if (ahead < core_.options.max_uncommitted_bytes) return {};
  return api::Refusal::too_many_requests;
}

void WriteCosts::appended(const Cost& cost) {
  if (cost.copied_bytes == 0) return;
  const raft::Index index = core_.raft.log().last_index();
  // Drop the records of entries from an earlier term that were truncated from the log.
  while (!copies_.empty() && copies_.back().index >= index) copies_.pop_back();
  while (copies_.size() > 1 && copies_[1].index <= core_.state.applied_index()) copies_.pop_front();
  copies_.push_back({index, (copies_.empty() ? 0 : copies_.back().bytes) + cost.copied_bytes});
}

std::uint64_t WriteCosts::copies_under_way() const {
  const raft::Index applied = core_.state.applied_index();
  if (copies_.empty() || copies_.back().index <= applied || !core_.leads()) return 0;
  const auto first = std::ranges::upper_bound(copies_, applied, {}, &Sized::index);
  return copies_.back().bytes - (first == copies_.begin() ? 0 : std::prev(first)->bytes);
}

}  // namespace conclave::replica
