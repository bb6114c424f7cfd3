#include "conclave/mvcc/walks/write_walk.h"

#include <limits>
#include <utility>

namespace conclave::mvcc {
namespace {

// Limits the work for the compares of a writing transaction. Members check the limit when they
// apply an entry. It must be equal on all members, or they would refuse different transactions.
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
  std::size_t next_branch = 0;
  if (auto listed = list_operations(*txn_, leases, next_branch); !listed) return listed.error();
  is_decided_ = true;
  return true;
}

// Also checks each operation. As in etcd, the client gets the first failing operation's error.
api::Reply<void> WriteWalk::list_operations(const etcdserverpb::TxnRequest& txn,
                                            const LeaseChecker& leases, std::size_t& next_branch) {
  const bool succeeded = compares_ && compares_->branches()[next_branch++];
  const auto& branch = succeeded ? txn.success() : txn.failure();
  if (operations_.empty()) operations_.reserve(static_cast<std::size_t>(branch.size()));
  for (const etcdserverpb::RequestOp& operation : branch) {
    api::Reply<void> checked;
    if (operation.has_request_range()) {
      checked = Store::check_range(operation.request_range(), store_->current_, store_->compacted_);
    } else if (operation.has_request_put()) {
      checked = store_->check_put(operation.request_put(), leases);
      operations_.push_back({.put = &operation.request_put()});
    } else if (operation.has_request_delete_range()) {
      operations_.push_back({.erase = &operation.request_delete_range()});
    } else if (operation.has_request_txn()) {
      checked = list_operations(operation.request_txn(), leases, next_branch);
    }
    if (!checked) return checked;
  }
  return {};
}

// Returns true once no key of the range is left.
bool WriteWalk::erase_some(const etcdserverpb::DeleteRangeRequest& request, WalkBudget& budget) {
  if (request.range_end().empty()) {
    changes_.erase(request.key(), budget);
    return true;
  }
  std::vector<std::string_view> keys;  // erased later: the index must not change during a visit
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

// Goes through the operations once more, and fills in their responses.
class WriteWalk::Responder {
 public:
  explicit Responder(const WriteWalk& walk)
      : walk_(walk), before_(walk.store_->current_ - (walk.changes_.count() > 0 ? 1 : 0)) {}

  // The newest revision that the next operation sees. The previous operation's header reports it.
  std::int64_t visible_revision() const { return before_ + (changes_ > 0 ? 1 : 0); }

  void fill(const etcdserverpb::TxnRequest& request, etcdserverpb::TxnResponse& response) {
    const bool succeeded = walk_.compares_ && walk_.compares_->branches()[next_branch_++];
    response.set_succeeded(succeeded);
    for (const etcdserverpb::RequestOp& each : succeeded ? request.success() : request.failure()) {
      etcdserverpb::ResponseOp& answer = *response.add_responses();
      if (each.has_request_range()) {
        ResponseWalk::Part& part = add_part();
        part.range = &each.request_range();
        part.range_response = answer.mutable_response_range();
      } else if (each.has_request_put()) {
        fill(*answer.mutable_response_put());
      } else if (each.has_request_delete_range()) {
        fill(*answer.mutable_response_delete_range());
      } else if (each.has_request_txn()) {
        answer.mutable_response_txn()->mutable_header();  // present but empty, as in etcd
        fill(each.request_txn(), *answer.mutable_response_txn());
      }
    }
  }

  void fill(etcdserverpb::PutResponse& response) {
    const Operation& put = walk_.operations_[next_operation_++];
    if (put.put->prev_kv() && put.replaced) {
      ResponseWalk::Part& part = add_part();
      part.replaced = *put.replaced;
      part.put_response = &response;
    }
    changes_ = put.changes_after;
    response.mutable_header()->set_revision(visible_revision());
  }

  void fill(etcdserverpb::DeleteRangeResponse& response) {
    const Operation& erase = walk_.operations_[next_operation_++];
    response.set_deleted(erase.changes_after - changes_);
    if (erase.erase->prev_kv() && response.deleted() > 0) {
      ResponseWalk::Part& part = add_part();
      part.erase = erase.erase;
      part.erase_response = &response;
    }
    changes_ = erase.changes_after;
    response.mutable_header()->set_revision(visible_revision());
  }

  std::optional<ResponseWalk> rest() {
    if (parts_.empty()) return std::nullopt;
    return ResponseWalk(*walk_.store_, before_, std::move(parts_));
  }

 private:
  ResponseWalk::Part& add_part() {
    ResponseWalk::Part& part = parts_.emplace_back();
    part.revision = visible_revision();
    const bool is_amid_changes = part.revision > before_ && changes_ < walk_.changes_.count();
    if (is_amid_changes) part.changes_seen = changes_;
    return part;
  }

  const WriteWalk& walk_;
  const std::int64_t before_;  // the store's revision before the request
  std::int64_t changes_ = 0;   // of the operations so far
  std::size_t next_operation_ = 0;
  std::size_t next_branch_ = 0;
  std::vector<ResponseWalk::Part> parts_;
};

std::optional<ResponseWalk> WriteWalk::respond(etcdserverpb::DeleteRangeResponse& response) const {
  Responder responder(*this);
  responder.fill(response);
  return responder.rest();
}

std::optional<ResponseWalk> WriteWalk::respond(etcdserverpb::TxnResponse& response) const {
  Responder responder(*this);
  responder.fill(*txn_, response);
  response.mutable_header()->set_revision(responder.visible_revision());
  return responder.rest();
}

}  // namespace conclave::mvcc
