#include "conclave/mvcc/walks/write_walk.h"

#include <limits>

namespace conclave::mvcc {
namespace {

// The most that the compares of a writing transaction may look at. It is a rule of apply: it must
// be the same on all members, so that all accept or refuse the same transactions.
constexpr WalkBudget kComparesMax{.work = 2'000'000, .bytes = 128 << 20};

}  // namespace

WriteWalk::WriteWalk(Store& store, const etcdserverpb::DeleteRangeRequest& request)
    : store_(&store), is_decided_(true), changes_(store), operations_{{.erase = &request}} {}

WriteWalk::WriteWalk(Store& store, const etcdserverpb::TxnRequest& request)
    : store_(&store),
      txn_(&request),
      compares_(std::in_place, store, request, kComparesMax),
      changes_(store) {}

api::Reply<bool> WriteWalk::step(const LeaseChecker& leases, WalkBudget& budget) {
  if (!is_decided_) {
    const api::Reply<bool> decided = decide(leases, budget);
    if (!decided || !*decided) return decided;
  }
  for (; next_operation_ < operations_.size(); ++next_operation_) {
    if (budget.spent()) return false;
    Operation& operation = operations_[next_operation_];
    if (operation.put != nullptr) {
      operation.replaced = changes_.put(*operation.put, budget);
    } else if (!erase_some(*operation.erase, budget)) {
      return false;
    }
    if (store_->failure_) return api::Refusal::corrupt;
    operation.changes_after = changes_.count();
  }
  return true;
}

api::Reply<bool> WriteWalk::decide(const LeaseChecker& leases, WalkBudget& budget) {
  if (!compares_) return true;
  const bool decided = compares_->step(budget);
  if (store_->failure_) return api::Refusal::corrupt;
  if (compares_->is_too_much()) return api::Refusal::too_many_operations;
  if (!decided) return false;
  if (auto checked = store_->check_operations(*txn_, leases, compares_->branches()); !checked) {
    return checked.error();
  }
  std::size_t next_branch = 0;
  list_operations(*txn_, next_branch);
  is_decided_ = true;
  return true;
}

void WriteWalk::list_operations(const etcdserverpb::TxnRequest& txn, std::size_t& next_branch) {
  const bool succeeded = compares_ && compares_->branches()[next_branch++];
  const auto& branch = succeeded ? txn.success() : txn.failure();
  if (operations_.empty()) operations_.reserve(static_cast<std::size_t>(branch.size()));
  for (const etcdserverpb::RequestOp& operation : branch) {
    if (operation.has_request_put()) {
      operations_.push_back({.put = &operation.request_put()});
    } else if (operation.has_request_delete_range()) {
      operations_.push_back({.erase = &operation.request_delete_range()});
    } else if (operation.has_request_txn()) {
      list_operations(operation.request_txn(), next_branch);
    }
  }
}

// Returns true once no key of the range is left.
bool WriteWalk::erase_some(const etcdserverpb::DeleteRangeRequest& request, WalkBudget& budget) {
  if (request.range_end().empty()) {
    changes_.erase(request.key(), budget);
    return true;
  }
  std::vector<std::string_view> keys;  // in the index, which must not change while it is visited
  std::optional<std::string> stopped_at;
  const auto may_do = [&](std::string_view key, std::size_t work, std::uint64_t bytes) {
    if (budget.spent()) stopped_at = key;
    budget.take(work, bytes);
    return !stopped_at;
  };
  const auto on_key = [&](std::string_view key, const KeyIndex::Entry&) {
    if (!may_do(key, WalkBudget::kWorkOfChange, key.size())) return false;
    keys.push_back(key);
    return true;
  };
  const auto on_block = [&](std::string_view first_key, std::size_t existing) {
    if (existing > 0) return KeyTree::Next::visit;
    return may_do(first_key, 1, 0) ? KeyTree::Next::skip : KeyTree::Next::stop;
  };
  const KeyRange range(next_key_ ? *next_key_ : request.key(), request.range_end());
  store_->index_.visit_at(std::numeric_limits<std::int64_t>::max(), range, on_key, on_block);
  for (const std::string_view key : keys) changes_.erase_existing(key);
  next_key_ = std::move(stopped_at);
  return !next_key_;
}

}  // namespace conclave::mvcc
