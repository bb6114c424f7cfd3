// The response to a delete or a transaction, which is made after its changes.
#include <algorithm>
#include <utility>

#include "conclave/base/planted_bugs.h"
#include "conclave/mvcc/walks/write_walk.h"

namespace conclave::mvcc {

// Goes through the operations once more, and fills in their responses.
class WriteWalk::Responder {
 public:
  explicit Responder(const WriteWalk& walk)
      : walk_(walk), before_(walk.store_->current_ - (walk.changes_.count() > 0 ? 1 : 0)) {}

  // The newest revision that the next operation sees, and that the last one's response names.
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
    part.revision = CONCLAVE_PLANTED(own_changes_unseen) ? before_ : visible_revision();
    const bool is_amid_changes = part.revision > before_ && changes_ < walk_.changes_.count();
    if (is_amid_changes && !CONCLAVE_PLANTED(later_changes_seen)) part.changes_seen = changes_;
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

ResponseWalk::ResponseWalk(const Store& store, std::int64_t before, std::vector<Part> parts)
    : store_(&store), before_(before), compacted_(store.compacted_), parts_(std::move(parts)) {}

api::Reply<bool> ResponseWalk::step(WalkBudget& budget) {
  for (; next_part_ < parts_.size(); ++next_part_) {
    const api::Reply<bool> done = budget.spent() ? false : read(parts_[next_part_], budget);
    if (!done) return done;
    if (byte_count() > store_->response_bytes_max_) return api::Refusal::response_too_large;
    if (!*done) {
      hold();
      return false;
    }
  }
  hold_.reset();
  return true;
}

api::Reply<bool> ResponseWalk::read(const Part& part, WalkBudget& budget) {
  if (part.put_response != nullptr) {
    mvccpb::KeyValue& previous = *part.put_response->mutable_prev_kv();
    if (!store_->read_record(part.replaced, previous)) return api::Refusal::corrupt;
    const std::uint64_t bytes = response_bytes(previous.key().size(), previous.value().size());
    budget.take(WalkBudget::kWorkOfValue, bytes);
    finished_bytes_ += bytes;
    return true;
  }
  RangeWalk& walk = current_ ? *current_ : begin_range(part);
  const api::Reply<bool> done = walk.step(budget);
  if (!done || !*done) return done;
  finished_bytes_ += walk.byte_count();
  current_.reset();
  return true;
}

// The previous values of a delete are what a range would have found in its place.
RangeWalk& ResponseWalk::begin_range(const Part& part) {
  if (part.erase != nullptr) {
    erased_ = std::make_unique<Erased>();
    erased_->request.set_key(part.erase->key());
    erased_->request.set_range_end(part.erase->range_end());
  }
  const auto& request = part.erase != nullptr ? erased_->request : *part.range;
  auto& response = part.erase != nullptr ? erased_->response : *part.range_response;
  RangeWalk& walk = current_.emplace(*store_, request, response, part.revision, compacted_,
                                     store_->response_bytes_max_ - finished_bytes_);
  if (part.erase != nullptr) walk.put_records_into(*part.erase_response->mutable_prev_kvs());
  if (part.changes_seen && request.revision() <= 0) walk.see_only(*part.changes_seen);
  return walk;
}

void ResponseWalk::hold() {
  if (hold_) return;
  std::int64_t oldest = before_;
  for (const Part& part : parts_) {
    if (part.range != nullptr && part.range->revision() > 0) {
      oldest = std::min(oldest, part.range->revision());
    }
  }
  hold_.emplace(*store_, oldest);
}

}  // namespace conclave::mvcc
