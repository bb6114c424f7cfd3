#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "conclave/mvcc/watch_hub.h"
#include "conclave/watch/response_header.h"

namespace conclave::watch {

// The last few encoded watch responses. Watchers that want the same events and have received the
// same revisions share one response, so a change that many watch is encoded once.
//
// In both find() and add(), `taken` must have at least one piece, and the response has all of them.
class ResponseCache {
 public:
  using Body = std::shared_ptr<const std::string>;

  // Returns null if the cache has no such response.
  Body find(const mvcc::WatchSpec& spec, const HeaderBase& header,
            const mvcc::WatchDelivery& taken) const;
  // Replaces the oldest response.
  void add(const mvcc::WatchSpec& spec, const HeaderBase& header, const mvcc::WatchDelivery& taken,
           Body body);
  // Frees the large responses. Call it when no stream has anything to send, so that no other
  // watcher is likely to reuse them.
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
