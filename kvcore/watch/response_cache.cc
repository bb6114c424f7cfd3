#include "conclave/watch/response_cache.h"

#include <utility>

namespace conclave::watch {

ResponseCache::Body ResponseCache::find(const mvcc::WatchSpec& spec, const HeaderBase& header,
                                        const mvcc::WatchDelivery& taken) const {
  const std::int64_t first = taken.pieces.front().events->revision;
  const std::int64_t last = taken.pieces.back().events->revision;
  const std::int64_t revision = header_revision(taken, taken.pieces.back());
  for (const Entry& entry : entries_) {
    if (entry.body && entry.first_revision == first && entry.last_revision == last &&
        entry.header_revision == revision && entry.header == header &&
        entry.spec.gets_same_events(spec)) {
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
