#include "conclave/proxy/paged_lists.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "conclave/api/txn_kind.h"
#include "conclave/client/core/refusals.h"

namespace conclave::proxy {
namespace {

using etcdserverpb::RangeRequest;

// For each page, etcd counts the whole rest of the range; so pages must not be small.
constexpr std::uint64_t kListPageBytes = 4 << 20;
constexpr std::int64_t kListPageGrowth = 16;  // since long values may follow short ones
constexpr std::uint64_t kBytesOfListedKey = 32;
// There is no notification when memory for a response becomes free, so poll at this interval.
constexpr Duration kListRoomPause = std::chrono::milliseconds(5);
constexpr Duration kListTimeout = std::chrono::seconds(60);

bool is_unfiltered_in_key_order(const RangeRequest& request) {
  return request.sort_target() == RangeRequest::KEY &&
         request.sort_order() != RangeRequest::DESCEND && !api::has_revision_filter(request);
}

std::uint64_t listed_bytes(const mvccpb::KeyValue& record) {
  return record.key().size() + record.value().size() + kBytesOfListedKey;
}

}  // namespace

bool PagedLists::may_be_long(const RangeRequest& request) {
  return !request.range_end().empty() && !request.count_only() &&
         (request.limit() <= 0 || request.limit() > kFirstPageKeys);
}

void PagedLists::begin(const api::RangeCall& call, api::ResponseRoom& room, Done done) {
  const Id id = ++last_number_;
  List& list = lists_.emplace(id, List{call, &room, std::move(done)}).first->second;
  by_response_[call.response] = id;
  list.request = *call.request;
  list.request.set_limit(kFirstPageKeys);
  // NONE gives the same order. With an explicit order, etcd reads the whole range for each page.
  if (is_unfiltered_in_key_order(list.request)) list.request.set_sort_order(RangeRequest::NONE);
  read(id, list);
}

void PagedLists::read(Id id, List& list) {
  bytes_under_way(list) += list.expected_bytes;
  list.page = std::make_unique<etcdserverpb::RangeResponse>();
  const api::RangeCall page{{&list.request, list.page.get(), list.call.credentials}};
  reader_.read(list.stage == Stage::whole ? list.call : page,
               [this, id](const api::Outcome& outcome) { answered(id, outcome); });
}

std::uint64_t& PagedLists::bytes_under_way(const List& list) {
  const bool is_long = list.stage == Stage::whole && list.expected_bytes > kListPageBytes;
  return is_long ? whole_bytes_ : page_bytes_;
}

void PagedLists::answered(Id id, const api::Outcome& outcome) {
  List& list = lists_.at(id);
  bytes_under_way(list) -= list.expected_bytes;
  const std::unique_ptr<etcdserverpb::RangeResponse> page = std::move(list.page);
  if (list.stage == Stage::whole) return end(id, outcome);
  if (outcome) return take_page(id, list, *page);
  // A member that lags may not have the revision of the first page yet.
  const std::optional<api::Refusal> refusal = client::refusal_with_text(outcome.text());
  const bool lacks_revision =
      refusal == api::Refusal::compacted || refusal == api::Refusal::future_revision;
  if (list.stage == Stage::pages && lacks_revision) return read_whole(id, list);
  end(id, outcome);
}

void PagedLists::take_page(Id id, List& list, const etcdserverpb::RangeResponse& page) {
  const RangeRequest& asked = *list.call.request;
  etcdserverpb::RangeResponse& response = *list.call.response;
  std::uint64_t page_bytes = 0;
  for (const mvccpb::KeyValue& record : page.kvs()) page_bytes += listed_bytes(record);
  list.key_bytes = page_bytes / static_cast<std::uint64_t>(std::max(page.kvs_size(), 1));
  const bool has_more = page.more() && page.kvs_size() > 0;
  if (std::exchange(list.stage, Stage::pages) == Stage::first_page) {
    list.count = page.count();
    if (has_more && !is_unfiltered_in_key_order(asked)) return read_whole(id, list);
    *response.mutable_header() = page.header();
    if (asked.revision() <= 0) list.request.set_revision(page.header().revision());
  }
  constexpr std::int64_t kKeysPerPart = 256;  // records between two calls of grew()
  for (const mvccpb::KeyValue& record : page.kvs()) {
    *response.add_kvs() = record;
    list.bytes += listed_bytes(record);
    if (++list.taken % kKeysPerPart == 0) list.room->grew(list.bytes, false);
  }
  const std::int64_t left = asked.limit() > 0 ? asked.limit() - list.taken : INT64_MAX;
  const bool is_complete = !has_more || left <= 0;
  list.room->grew(list.bytes, is_complete);
  if (is_complete) {
    response.set_count(list.count);
    response.set_more(page.more());
    return end(id, {});
  }
  const auto fitting =
      static_cast<std::int64_t>(kListPageBytes / std::max<std::uint64_t>(list.key_bytes, 1));
  const std::int64_t keys =
      std::min({std::max<std::int64_t>(fitting, 1), list.request.limit() * kListPageGrowth, left});
  list.request.set_key(page.kvs().rbegin()->key() + '\0');
  list.request.set_limit(keys);
  const std::int64_t expected = std::clamp<std::int64_t>(list.count - list.taken, 1, keys);
  list.expected_bytes = static_cast<std::uint64_t>(expected) * list.key_bytes;
  wait(id, list);
}

void PagedLists::read_whole(Id id, List& list) {
  list.stage = Stage::whole;
  list.room->start_over();
  list.call.response->Clear();
  const std::int64_t limit = list.call.request->limit();
  const std::int64_t keys = limit > 0 ? std::min(limit, list.count) : list.count;
  list.expected_bytes = static_cast<std::uint64_t>(keys) * list.key_bytes;
  wait(id, list);
}

void PagedLists::wait(Id id, List& list) {
  list.waits_since = executor_.now();
  waiting_.emplace(++last_number_, id);
  if (std::exchange(is_due_, true)) return;
  timer_.set(executor_, executor_.now(), [this] { go_on(); });
}

void PagedLists::go_on() {
  is_due_ = false;
  for (const auto& [turn, id] : std::exchange(waiting_, {})) {
    const auto found = lists_.find(id);
    if (found == lists_.end()) continue;
    List& list = found->second;
    // Short lists wait neither for memory nor for the pages of long lists.
    const bool is_short = list.bytes + list.expected_bytes < kListPageBytes / 8;
    const bool has_turn = bytes_under_way(list) <= kListPageBytes;
    if (is_short || (has_turn && list.room->ask() == api::ResponseRoom::Verdict::go)) {
      read(id, list);
    } else if (executor_.now() - list.waits_since > kListTimeout) {
      end(id, api::Refusal::too_many_requests);
    } else {
      waiting_.emplace(turn, id);
    }
  }
  if (waiting_.empty() || is_due_) return;
  timer_.set(executor_, executor_.now() + kListRoomPause, [this] { go_on(); });
}

void PagedLists::end(Id id, const api::Outcome& outcome) {
  const auto ended = lists_.extract(id);
  by_response_.erase(ended.mapped().call.response);
  ended.mapped().done(outcome);
}

void PagedLists::abandon(const google::protobuf::Message* response) {
  const auto found = by_response_.find(response);
  if (found == by_response_.end()) return;
  const Id id = found->second;
  const List& list = lists_.at(id);
  if (list.page == nullptr) return end(id, api::Refusal::timeout);
  reader_.abandon(list.stage == Stage::whole ? response : list.page.get());
}

// Call it once the reads in flight are answered.
void PagedLists::stop() {
  while (!lists_.empty()) end(lists_.begin()->first, api::Refusal::stopped);
}

}  // namespace conclave::proxy
