#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "conclave/mvcc/store.h"
#include "conclave/mvcc/walks/walk.h"

namespace conclave::mvcc {
namespace {

using etcdserverpb::Compare;
using etcdserverpb::RequestOp;
using etcdserverpb::TxnRequest;

bool matches(Compare::CompareResult wanted, std::strong_ordering found) {
  switch (wanted) {
    case Compare::EQUAL:
      return std::is_eq(found);
    case Compare::GREATER:
      return std::is_gt(found);
    case Compare::LESS:
      return std::is_lt(found);
    case Compare::NOT_EQUAL:
      return std::is_neq(found);
    default:
      return true;  // an unknown result asks for nothing, as in etcd
  }
}

// `version` and `lease` are all zero for a key that does not exist.
bool matches_numbers(const Compare& compare, const KeyVersion& version, std::int64_t lease) {
  switch (compare.target()) {
    case Compare::VERSION:
      return matches(compare.result(), version.version <=> compare.version());
    case Compare::CREATE:
      return matches(compare.result(), version.create_revision <=> compare.create_revision());
    case Compare::MOD:
      return matches(compare.result(), version.modified.main <=> compare.mod_revision());
    case Compare::LEASE:
      return matches(compare.result(), lease <=> compare.lease());
    default:
      return matches(compare.result(), std::strong_ordering::equal);
  }
}

}  // namespace

BranchWalk::BranchWalk(const Store& store, const TxnRequest& request, WalkBudget allowance)
    : store_(&store), request_(&request), revision_(store.current_), allowance_(allowance) {}

bool BranchWalk::step(WalkBudget& budget) {
  std::size_t next_branch = 0;
  return decide(*request_, next_branch, budget);
}

// Passes over the transactions that are already decided, and goes on where the last step stopped.
bool BranchWalk::decide(const TxnRequest& txn, std::size_t& next_branch, WalkBudget& budget) {
  if (next_branch == branches_.size()) {
    bool all_hold = true;
    for (; all_hold && next_compare_ < txn.compare_size(); ++next_compare_) {
      const std::optional<bool> compared = holds(txn.compare(next_compare_), budget);
      if (!compared) return false;
      all_hold = *compared;
    }
    next_compare_ = 0;
    branches_.push_back(all_hold);
  }
  const bool succeeded = branches_[next_branch++];
  for (const RequestOp& operation : succeeded ? txn.success() : txn.failure()) {
    if (operation.has_request_txn() && !decide(operation.request_txn(), next_branch, budget)) {
      return false;
    }
  }
  return true;
}

std::optional<bool> BranchWalk::holds(const Compare& compare, WalkBudget& budget) {
  std::optional<std::string> stopped_at;
  bool all_match = true;
  const auto may_look = [&](std::string_view key) {
    if (budget.spent()) stopped_at = key;
    budget.take(1);
    return !stopped_at;
  };
  const auto on_key = [&](std::string_view key, const KeyIndex::Entry& entry) {
    if (!may_look(key)) return false;
    const std::optional<KeyVersion> version = entry.at(revision_);
    if (!version) return true;
    is_too_much_ = allowance_.spent();
    if (is_too_much_) return false;
    allowance_.take(1);
    has_met_key_ = true;
    all_match = matches_key(compare, entry, *version, budget);
    return all_match;
  };
  const auto on_block = [&](std::string_view first_key, std::size_t existing) {
    if (existing > 0) return KeyTree::Next::visit;
    return may_look(first_key) ? KeyTree::Next::skip : KeyTree::Next::stop;
  };
  const KeyRange range(next_key_ ? *next_key_ : compare.key(), compare.range_end());
  store_->index_.visit_at(revision_, range, on_key, on_block);
  next_key_ = std::move(stopped_at);
  if (next_key_ || is_too_much_) return std::nullopt;
  if (std::exchange(has_met_key_, false)) return all_match;
  // The wire format cannot tell an absent value from an empty one, so a value compare never holds
  // for an absent key.
  return compare.target() != Compare::VALUE && matches_numbers(compare, KeyVersion{}, 0);
}

bool BranchWalk::matches_key(const Compare& compare, const KeyIndex::Entry& entry,
                             const KeyVersion& version, WalkBudget& budget) {
  const bool by_value = compare.target() == Compare::VALUE;
  const bool is_newest = version.modified == entry.head().modified;
  if (!by_value && (is_newest || compare.target() != Compare::LEASE)) {
    return matches_numbers(compare, version, entry.lease());
  }
  mvccpb::KeyValue record;
  if (!store_->read_record(version.modified, record)) return false;
  budget.take(WalkBudget::kWorkOfValue, record.value().size());
  allowance_.take(WalkBudget::kWorkOfValue, record.value().size());
  if (!by_value) return matches_numbers(compare, version, record.lease());
  return matches(compare.result(), record.value() <=> compare.value());
}

}  // namespace conclave::mvcc
