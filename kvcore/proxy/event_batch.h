#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "conclave/api/rpc.pb.h"

namespace conclave::proxy {

struct EventFilter {
  bool no_put = false;
  bool no_delete = false;
};

// One response of a shared watch, encoded as clients receive it but without a watch id, so that
// thousands of watchers share its bytes. It contains whole revisions and at least one event.
//
// Not thread-safe.
class EventBatch {
 public:
  using Body = std::shared_ptr<const std::string>;

  explicit EventBatch(const etcdserverpb::WatchResponse& response);

  std::int64_t last_revision() const { return last_revision_; }
  std::uint64_t bytes() const { return whole_->size(); }

  // Returns the response with the events from revision `from` on that the filter lets through; null
  // if there are none.
  Body body(const EventFilter& filter, std::int64_t from) const;

 private:
  Body encode(const EventFilter& filter, std::int64_t from) const;

  std::int64_t first_revision_;
  std::int64_t last_revision_;
  Body whole_;
  struct Variant {
    bool is_known = false;
    Body body;
  };
  mutable std::array<Variant, 4> variants_;  // with all revisions, by filter
};

// Splits a long response between events, for a client that has asked for fragments.
std::vector<EventBatch::Body> fragments_of(const EventBatch::Body& body, std::uint64_t bytes_max);

}  // namespace conclave::proxy
