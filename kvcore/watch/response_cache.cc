#include "conclave/watch/response_cache.h"

#include <utility>

namespace conclave::watch {
namespace {

// Whether both watchers get the same events, encoded in the same way.
bool wants_the_same(const mvcc::WatchSpec& left, const mvcc::WatchSpec& right) {
  return left.key == right.key && left.range_end == right.range_end &&
         left.no_put == right.no_put && left.no_delete == right.no_delete &&
         left.prev_kv == right.prev_kv;
}

}  // namespace

ResponseCache::Body ResponseCache::find(const mvcc::WatchSpec& spec, const HeaderBase& header,
                                        const mvcc::WatchDelivery& taken) const {
  const std::int64_t first = taken.pieces.front().events->revision;
  const std::int64_t last = taken.pieces.back().events->revision;
  const std::int64_t revision = header_revision(taken, taken.pieces.back());
  for (const Entry& entry : entries_) {
    if (entry.body && entry.first_revision == first && entry.last_revision == last &&
        entry.header_revision == revision && entry.header == header &&
        wants_the_same(entry.spec, spec)) {
      return entry.body;
    }
  }
  return nullptr;
}

void ResponseCache::add(const mvcc::WatchSpec& spec, const HeaderBase& header,
                        const mvcc::WatchDelivery& taken, Body body) {
  entries_[oldest_] = {spec,
                       header,
                       header_revision(taken, taken.pieces.back()),
                       taken.pieces.front().events->revision,
                       taken.pieces.back().events->revision,
                       std::move(body)};
  oldest_ = (oldest_ + 1) % entries_.size();
}

void ResponseCache::evict_large() {
  constexpr std::size_t kLargeBytes = 256 << 10;
  for (Entry& entry : entries_) {
    if (entry.body && entry.body->size() > kLargeBytes) entry = {};
  }
}

}  // namespace conclave::watch
