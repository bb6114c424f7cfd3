#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "conclave/api/kv.pb.h"

namespace conclave::mvcc {

// Events in the wire format of a WatchResponse, one field after another.
struct EncodedEvents {
  std::string bytes;
  std::vector<std::size_t> ends;  // where in `bytes` each event ends
};

using SharedEncoding = std::shared_ptr<const EncodedEvents>;

// The lowest and the highest of some keys.
struct KeyBounds {
  std::string first;
  std::string last;

  void include(const std::string& key) {
    if (key < first) first = key;
    if (key > last) last = key;
  }
};

// The most events that one request or one read keeps in memory as objects.
struct HeldEventsMax {
  std::size_t count = 4096;
  std::uint64_t bytes = 4 << 20;

  // A single event is always held, however long it is.
  bool admits(std::size_t event_count, std::uint64_t byte_count) const {
    return event_count <= 1 || (event_count <= count && byte_count <= bytes);
  }
};

// All changes of one revision, ordered by sub revision. Immutable, and shared by every watcher that
// gets it.
//
// Does not hold prev_kv: few watchers ask for it, and it costs a read. Store::value_before() finds
// it.
struct RevisionEvents {
  std::int64_t revision = 0;
  std::vector<mvccpb::Event> events;
  std::uint64_t byte_count = 0;  // roughly, for bounds
  // Set if the events were too many (HeldEventsMax). Then `events` is empty, and they have to be
  // read from the store. If a request makes several revisions, this stands for the later ones, too.
  // Store::events_from() does not find the bounds, and leaves them empty.
  std::optional<KeyBounds> unheld;
  // Only of changes that were just made; they include the events that are not held.
  std::uint64_t put_count = 0;
  std::uint64_t delete_count = 0;

  bool is_held() const { return !unheld; }

  // The encoded forms, which encode_events() keeps for the next watcher. Use them on the store's
  // thread only.
  mutable SharedEncoding encoded;
  mutable SharedEncoding encoded_with_previous;
};

using SharedEvents = std::shared_ptr<const RevisionEvents>;

}  // namespace conclave::mvcc
