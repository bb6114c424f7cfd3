#pragma once

#include <cstdint>

#include "conclave/mvcc/watch_hub.h"

namespace conclave::watch {

// The fields of a response header, except for the revision.
struct HeaderBase {
  std::uint64_t cluster_id = 0;
  std::uint64_t member_id = 0;
  std::uint64_t raft_term = 0;

  friend bool operator==(const HeaderBase&, const HeaderBase&) = default;
};

// Returns the revision to put in the header of a response that ends with `piece`.
inline std::int64_t header_revision(const mvcc::WatchDelivery& taken,
                                    const mvcc::WatchPiece& piece) {
  return taken.caught_up_from_store ? taken.store_revision : piece.events->revision;
}

}  // namespace conclave::watch
