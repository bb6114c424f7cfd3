#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "conclave/mvcc/watch_hub.h"
#include "conclave/watch/response_header.h"

namespace conclave::watch {

// Caches the last few encoded watch responses. Watchers that want the same events and are at the
// same revision share a response, so a change with many watchers is encoded only once.
//
// In find() and add(), `taken` must have at least one piece, and the response covers all pieces.
class ResponseCache {
 public:
  using Body = std::shared_ptr<const std::string>;

  // Returns null if the cache has no such response.
  Body find(const mvcc::WatchSpec& spec, const HeaderBase& header,
            const mvcc::WatchDelivery& taken) const;
  // Adds a response, and evicts the oldest response.
  void add(const mvcc::WatchSpec& spec, const HeaderBase& header, const mvcc::WatchDelivery& taken,
           Body body);
  // Frees the large responses. Call this when no stream has anything to send, because no other
  // watcher is then likely to reuse them.
  void evict_large();

 private:
  struct Entry {
    mvcc::WatchSpec spec;
    HeaderBase header;
    std::int64_t header_revision = 0;
    std::int64_t first_revision = 0;
    std::int64_t last_revision = 0;
    Body body;
  };

  std::array<Entry, 8> entries_;
  std::size_t oldest_ = 0;
};

}  // namespace conclave::watch
