#include "conclave/proxy/read_cache.h"

#include <utility>
#include <variant>

namespace conclave::proxy {
namespace {

// Keep the cache small, because every write and event scans all entries.
constexpr std::size_t kEntriesMax = 1024;
constexpr std::size_t kResponseBytesMax = 64 << 10;

// Whether the range ends after the key `other`. A range_end of one zero byte means that it has no
// end.
bool reaches(std::string_view key, std::string_view range_end, std::string_view other) {
  if (range_end.empty()) return other <= key;
  return range_end == std::string_view("\0", 1) || other < range_end;
}

}  // namespace

ReadCache::Found ReadCache::find(const std::string& token,
                                 const etcdserverpb::RangeRequest& request, Instant now,
                                 Waiter waiter) {
  const std::string id = token + '\0' + request.SerializeAsString();
  const auto found = entries_.find(id);
  if (found != entries_.end() && now - found->second.begun <= age_max_) {
    ++hits_;
    const Entry& entry = found->second;
    if (entry.response != nullptr) return {.response = entry.response};
    waiters_[entry.read].push_back(std::move(waiter));
    return {.waits = true};
  }
  make_room(now);
  const ReadId read = ++last_read_;
  entries_[id] = {request.key(), request.range_end(), now, read};
  return {.read = read};
}

void ReadCache::end(ReadId read, const api::Outcome& outcome, const std::string& response,
                    std::int64_t revision) {
  for (auto entry = entries_.begin(); entry != entries_.end(); ++entry) {
    if (entry->second.read != read) continue;
    if (!outcome || response.size() > kResponseBytesMax) {
      entries_.erase(entry);
    } else {
      entry->second.response = std::make_shared<const std::string>(response);
      entry->second.revision = revision;
    }
    break;
  }
  const auto waiters = waiters_.extract(read);
  if (waiters.empty()) return;
  for (const Waiter& waiter : waiters.mapped()) waiter(outcome, response);
}

void ReadCache::make_room(Instant now) {
  if (entries_.size() < kEntriesMax) return;
  std::erase_if(entries_, [&](const auto& each) { return now - each.second.begun > age_max_; });
  if (entries_.size() >= kEntriesMax) entries_.clear();
}

// Also evicts reads in flight: they may return the old state, so no new client may join them.
void ReadCache::note(std::string_view key, std::string_view range_end, std::int64_t revision) {
  std::erase_if(entries_, [&](const auto& each) {
    const Entry& entry = each.second;
    const bool is_newer = entry.response != nullptr && entry.revision >= revision;
    return !is_newer && reaches(key, range_end, entry.key) &&
           reaches(entry.key, entry.range_end, key);
  });
}

void ReadCache::note(const api::AnyCall& call, std::int64_t revision) {
  if (const auto* range = std::get_if<api::RangeCall>(&call)) {
    note(range->request->key(), range->request->range_end(), revision);
  } else if (const auto* erase = std::get_if<api::DeleteRangeCall>(&call)) {
    note(erase->request->key(), erase->request->range_end(), revision);
  } else if (const auto* put = std::get_if<api::PutCall>(&call)) {
    note(put->request->key(), {}, revision);
  } else if (const auto* txn = std::get_if<api::TxnCall>(&call)) {
    note(*txn->request, revision);
  } else if (std::holds_alternative<api::LeaseRevokeCall>(call) ||
             std::holds_alternative<api::CompactCall>(call) ||
             std::holds_alternative<api::UnlockCall>(call) ||
             std::holds_alternative<api::ProclaimCall>(call) ||
             std::holds_alternative<api::ResignCall>(call)) {
    // These calls delete keys that the request does not name, and a compaction removes revisions.
    clear();
  }
}

void ReadCache::note(const etcdserverpb::RequestOp& operation, std::int64_t revision) {
  if (operation.has_request_range()) {
    note(operation.request_range().key(), operation.request_range().range_end(), revision);
  } else if (operation.has_request_put()) {
    note(operation.request_put().key(), {}, revision);
  } else if (operation.has_request_delete_range()) {
    const auto& request = operation.request_delete_range();
    note(request.key(), request.range_end(), revision);
  } else if (operation.has_request_txn()) {
    note(operation.request_txn(), revision);
  }
}

void ReadCache::note(const etcdserverpb::TxnRequest& request, std::int64_t revision) {
  if (entries_.empty()) return;
  for (const auto* operations : {&request.success(), &request.failure()}) {
    for (const auto& operation : *operations) note(operation, revision);
  }
}

}  // namespace conclave::proxy
