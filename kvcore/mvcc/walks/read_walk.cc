#include "conclave/mvcc/store.h"
#include "conclave/mvcc/walks/walk.h"

namespace conclave::mvcc {

using etcdserverpb::RangeRequest;
using etcdserverpb::RangeResponse;
using etcdserverpb::RequestOp;
using etcdserverpb::TxnRequest;
using etcdserverpb::TxnResponse;

Hold::Hold(const Store& store, std::int64_t revision) : store_(&store), at_(revision) {
  ++store.holds_[revision];
}

Hold::~Hold() {
  if (store_ == nullptr) return;
  const auto it = store_->holds_.find(at_);
  if (--it->second == 0) store_->holds_.erase(it);
}

ReadWalk::ReadWalk(const Store& store, const RangeRequest& request, RangeResponse& response,
                   bool counts_all, api::ResponseRoom* room)
    : store_(&store), now_(store.current_), compacted_(store.compacted_) {
  RangeWalk& walk = current_.emplace(store, request, response, now_, compacted_,
                                     store.response_bytes_max_, counts_all);
  if (room != nullptr && room->takes_packed()) walk.pack_into(*room);
}

ReadWalk::ReadWalk(const Store& store, const TxnRequest& request, TxnResponse& response)
    : store_(&store),
      now_(store.current_),
      compacted_(store.compacted_),
      txn_(&request),
      txn_response_(&response),
      compares_(std::in_place, store, request) {
  response.mutable_header()->set_revision(now_);
}

// As in etcd, one invalid range revision fails the whole transaction before any range is read.
void ReadWalk::list_ranges(const TxnRequest& request, std::size_t& next_branch,
                           TxnResponse& response) {
  const bool succeeded = compares_->branches()[next_branch++];
  response.set_succeeded(succeeded);
  for (const RequestOp& operation : succeeded ? request.success() : request.failure()) {
    etcdserverpb::ResponseOp& answer = *response.add_responses();
    if (operation.has_request_range()) {
      const RangeRequest& range = operation.request_range();
      const api::Reply<void> checked = Store::check_range(range, now_, compacted_);
      if (!checked && !refusal_) refusal_ = checked.error();
      ranges_.push_back({&range, answer.mutable_response_range()});
    } else if (operation.has_request_txn()) {
      TxnResponse& nested = *answer.mutable_response_txn();
      nested.mutable_header();  // present but empty, as in etcd
      list_ranges(operation.request_txn(), next_branch, nested);
    }
  }
}

api::Reply<bool> ReadWalk::step(WalkBudget& budget) {
  if (refusal_) return *refusal_;
  if (compares_) {
    const bool decided = compares_->step(budget);
    if (store_->failure_) return api::Refusal::corrupt;
    if (!decided) {
      hold();
      return false;
    }
    std::size_t next_branch = 0;
    list_ranges(*txn_, next_branch, *txn_response_);
    compares_.reset();
    if (refusal_) return *refusal_;
  }
  while (current_ || next_range_ < ranges_.size()) {
    if (!current_) {
      const Range& range = ranges_[next_range_++];
      current_.emplace(*store_, *range.request, *range.response, now_, compacted_,
                       store_->response_bytes_max_ - finished_bytes_);
    }
    const api::Reply<bool> done = current_->step(budget);
    if (!done) return done;
    if (!*done) {
      hold();
      return false;
    }
    finished_bytes_ += current_->byte_count();
    current_.reset();
  }
  hold_.reset();
  return true;
}

// Called only when the first step did not finish the walk: most walks need one step, and no hold.
void ReadWalk::hold() {
  if (hold_) return;
  // Until the compares are decided, the walk may still have to read at any revision.
  std::int64_t oldest = compares_ ? compacted_ : current_->revision();
  for (std::size_t i = next_range_; i < ranges_.size(); ++i) {
    const std::int64_t revision = ranges_[i].request->revision();
    oldest = std::min(oldest, revision > 0 ? revision : now_);
  }
  hold_.emplace(*store_, oldest);
}

}  // namespace conclave::mvcc
