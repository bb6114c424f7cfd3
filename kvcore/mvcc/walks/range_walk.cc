#include <limits>

#include "conclave/api/txn_kind.h"
#include "conclave/mvcc/store.h"
#include "conclave/mvcc/walks/revision_search.h"
#include "conclave/mvcc/walks/walk.h"

namespace conclave::mvcc {
namespace {

using etcdserverpb::RangeRequest;
using etcdserverpb::RangeResponse;

constexpr std::uint64_t kRunBytesMax = 16 << 20;
constexpr std::size_t kNoLimit = std::numeric_limits<std::size_t>::max();

bool passes(const RangeRequest& request, const KeyVersion& version) {
  const auto within = [](std::int64_t value, std::int64_t min, std::int64_t max) {
    return (min == 0 || value >= min) && (max == 0 || value <= max);
  };
  return within(version.modified.main, request.min_mod_revision(), request.max_mod_revision()) &&
         within(version.create_revision, request.min_create_revision(),
                request.max_create_revision());
}

// How many keys of the range are looked up and not only counted: one more than the limit, which
// shows whether there are more. As in etcd, the limit applies before an implied sort (a target
// without an order), but after an ordered sort and after the filters.
std::size_t fetch_limit(const RangeRequest& request) {
  if (request.count_only()) return 0;
  if (request.limit() <= 0 || request.sort_order() != RangeRequest::NONE ||
      api::has_revision_filter(request)) {
    return kNoLimit;
  }
  return static_cast<std::size_t>(request.limit()) + 1;
}

void fill_without_value(std::string_view key, const KeyVersion& version, mvccpb::KeyValue& record) {
  record.set_key(key.data(), key.size());
  record.set_create_revision(version.create_revision);
  record.set_mod_revision(version.modified.main);
  record.set_version(version.version);
}

}  // namespace

RangeWalk::RangeWalk(const Store& store, const RangeRequest& request, RangeResponse& response,
                     std::int64_t now, std::int64_t compacted, std::uint64_t bytes_max,
                     bool counts_all)
    : store_(&store),
      request_(&request),
      response_(&response),
      records_(response.mutable_kvs()),
      revision_(request.revision() > 0 ? request.revision() : now),
      bytes_max_(bytes_max),
      limit_(request.limit() > 0 ? static_cast<std::size_t>(request.limit()) : kNoLimit),
      max_found_(fetch_limit(request)),
      sorts_(request.sort_target() != RangeRequest::KEY ||
             request.sort_order() == RangeRequest::DESCEND),
      counts_all_(counts_all) {
  if (revision_ > now) refusal_ = api::Refusal::future_revision;
  if (revision_ < compacted) refusal_ = api::Refusal::compacted;
  response.mutable_header()->set_revision(now);
}

void RangeWalk::pack_into(api::ResponseRoom& room) {
  constexpr std::size_t kFewRecords = 8;
  if (request_->range_end().empty() || limit_ <= kFewRecords || request_->count_only()) return;
  if (request_->keys_only() || request_->sort_target() == RangeRequest::VALUE) return;
  packer_ = std::make_unique<RecordPacker>(*store_, room);
}

api::Reply<bool> RangeWalk::step(WalkBudget& budget) {
  if (refusal_) return *refusal_;
  const bool done = (collected_ || collect(budget)) && (!sorts_ || merge(budget));
  if (packer_ != nullptr) packer_->end_step();
  if (refusal_) return *refusal_;
  return done;
}

bool RangeWalk::collect(WalkBudget& budget) {
  const KeyRange range(next_key_ ? *next_key_ : request_->key(), request_->range_end());
  bool stopped = false;
  std::string next;
  const auto may_look = [&](std::string_view key) {
    stopped = budget.spent();
    if (stopped) next = key;
    budget.take(1);
    return !stopped;
  };
  const auto look = [&](const KeyIndex::Entry& entry) {
    const std::optional<KeyVersion> version =
        before_ ? entry.last_before(*before_) : entry.at(revision_);
    return !version || version->is_deletion() || look_at(entry.key(), *version, budget);
  };
  const auto on_key = [&](std::string_view key, const KeyIndex::Entry& entry) {
    return may_look(key) && look(entry);
  };
  const auto on_block = [&](std::string_view first_key, std::size_t existing) {
    const bool wants_more = found_count_ < max_found_;
    if (existing > 0 && wants_more) return KeyTree::Next::visit;
    if (!wants_more && !counts_all_) return KeyTree::Next::stop;
    if (!may_look(first_key)) return KeyTree::Next::stop;
    count_ += static_cast<std::int64_t>(existing);  // the rest is only counted
    return KeyTree::Next::skip;
  };
  const std::int64_t seen_whole = before_ ? revision_ - 1 : revision_;
  std::optional<RevisionSearch> search;  // most ranges cover no whole block, and need none
  const auto takes = [&](const KeyTree::Block& block) {
    if (max_found_ != kNoLimit) return false;
    if (!search) search.emplace(*request_, seen_whole, budget, look);
    return search->take(block);
  };
  store_->index_.visit_at(seen_whole, range, on_key, on_block, takes);
  const std::int64_t unvisited = search ? search->finish() : 0;
  count_ += unvisited;
  if (sorts_) close_run();
  if (refusal_) return false;
  if (stopped) {
    next_key_ = std::move(next);
    return false;
  }
  collected_ = true;
  response_->set_count(count_);
  if (found_count_ > limit_) response_->set_more(true);
  return true;
}

bool RangeWalk::look_at(std::string_view key, const KeyVersion& version, WalkBudget& budget) {
  ++count_;
  if (found_count_ == max_found_) return counts_all_;
  if (!passes(*request_, version)) return true;
  ++found_count_;
  if (!sorts_) return emitted_ == limit_ || emit(key, version, budget);
  run_.push_back({key, version, nullptr});
  if (request_->sort_target() != RangeRequest::VALUE) return true;
  auto record = std::make_unique<mvccpb::KeyValue>();
  if (!store_->read_record(version.modified, *record)) {
    refusal_ = api::Refusal::corrupt;
    return false;
  }
  budget.take(WalkBudget::kWorkOfValue, record->value().size());
  run_bytes_ += key.size() + record->value().size();
  run_.back().record = std::move(record);
  if (run_bytes_ > kRunBytesMax) close_run();
  return !refusal_;
}

bool RangeWalk::emit(std::string_view key, const KeyVersion& version, WalkBudget& budget) {
  std::optional<std::size_t> size;  // of key and value
  if (packer_ != nullptr) {
    size = packer_->add(version.modified);
  } else if (request_->keys_only()) {
    fill_without_value(key, version, *records_->Add());
    size = key.size();
  } else if (auto& record = *records_->Add(); store_->read_record(version.modified, record)) {
    size = key.size() + record.value().size();
  }
  if (!size) {
    refusal_ = api::Refusal::corrupt;
    return false;
  }
  ++emitted_;
  const std::uint64_t bytes = response_bytes(0, *size);
  byte_count_ += bytes;
  budget.take(request_->keys_only() ? 1 : WalkBudget::kWorkOfValue, bytes);
  if (byte_count_ > bytes_max_) refusal_ = api::Refusal::response_too_large;
  return !refusal_;
}

bool RangeWalk::comes_before(const Found& left, const Found& right) const {
  const bool descending = request_->sort_order() == RangeRequest::DESCEND;
  const auto decide = [&](const auto& of_left, const auto& of_right) {
    if (of_left != of_right) return descending ? of_right < of_left : of_left < of_right;
    return left.key < right.key;
  };
  switch (request_->sort_target()) {
    case RangeRequest::VERSION:
      return decide(left.version.version, right.version.version);
    case RangeRequest::CREATE:
      return decide(left.version.create_revision, right.version.create_revision);
    case RangeRequest::MOD:
      return decide(left.version.modified.main, right.version.modified.main);
    case RangeRequest::VALUE:
      return decide(left.record->value(), right.record->value());
    default:
      return decide(left.key, right.key);
  }
}

// Sorts the run and keeps at most `limit_` of it, since no more can be in the response. Finding the
// first few of many keys is little work that way.
void RangeWalk::close_run() {
  if (run_.empty()) return;
  const auto wanted = run_.begin() + static_cast<std::ptrdiff_t>(std::min(limit_, run_.size()));
  std::partial_sort(
      run_.begin(), wanted, run_.end(),
      [this](const Found& left, const Found& right) { return comes_before(left, right); });
  run_.erase(wanted, run_.end());
  run_.shrink_to_fit();  // or all runs together kept room for every key of the range
  run_bytes_ = 0;
  byte_count_ += run_.size() * sizeof(Found);
  for (const Found& found : run_) {
    if (found.record) byte_count_ += found.key.size() + found.record->value().size();
  }
  // A sort by value already holds the values in memory, including those that the limit will cut off
  // later.
  const bool holds_values = request_->sort_target() == RangeRequest::VALUE;
  if (holds_values && byte_count_ > bytes_max_) refusal_ = api::Refusal::response_too_large;
  heap_.push_back({runs_.size(), 0});
  runs_.push_back(std::exchange(run_, {}));
}

bool RangeWalk::merge(WalkBudget& budget) {
  const auto comes_later = [this](const Cursor& left, const Cursor& right) {
    return comes_before(runs_[right.run][right.position], runs_[left.run][left.position]);
  };
  if (emitted_ == 0) std::make_heap(heap_.begin(), heap_.end(), comes_later);
  while (!heap_.empty() && emitted_ < limit_) {
    if (budget.spent()) return false;
    std::pop_heap(heap_.begin(), heap_.end(), comes_later);
    Cursor& cursor = heap_.back();
    Found& found = runs_[cursor.run][cursor.position];
    if (found.record) {
      // As in etcd, a sort by value leaves the lease in a keys-only response; other keys-only reads
      // do not look it up.
      if (request_->keys_only()) found.record->clear_value();
      ++emitted_;
      budget.take(WalkBudget::kWorkOfValue, found.record->value().size());
      *records_->Add() = std::move(*found.record);
      found.record.reset();
    } else if (!emit(found.key, found.version, budget)) {
      return false;
    }
    if (++cursor.position < runs_[cursor.run].size()) {
      std::push_heap(heap_.begin(), heap_.end(), comes_later);
    } else {
      heap_.pop_back();
    }
  }
  runs_.clear();
  return true;
}

}  // namespace conclave::mvcc
