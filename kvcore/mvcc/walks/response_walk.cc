#include <algorithm>
#include <utility>

#include "conclave/mvcc/walks/write_walk.h"

namespace conclave::mvcc {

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

// A delete's previous values are read as a range over the same keys, just before the delete.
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
