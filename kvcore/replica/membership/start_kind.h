#pragma once

#include <cstdint>

#include "conclave/raft/types.h"

namespace conclave::replica {

// Describes what a starting member finds on its disk. A first start durably writes the log, then
// the store, then the identity file. So if a later part exists without an earlier part, the earlier
// part has been lost.
struct FoundParts {
  bool has_log = false;
  // True if a file exists that is written after the log: the identity, the store or a marker file.
  bool has_later_files = false;
  raft::Index stored_index = 0;  // the store's applied index, or 0 if it is missing or empty
  raft::Index log_begins_after = 0;
  bool knows_founders = false;  // the log is a founder's first log, and all founders are known
  bool joined = false;          // the member gets its first state from a leader
  bool repairs = false;         // the member's damaged data were moved aside; see recovery.h
  bool installs = false;        // a snapshot was about to replace the store and the log
};

enum class StartKind : std::uint8_t {
  first,        // the member has never run in this directory
  resume,       // nothing is lost; the store may still wait for its first snapshot
  build_store,  // the store is missing, but rebuild_store() can rebuild it from the log
  lost_log,     // the log is lost, and with it the member's votes and acknowledged entries
  lost_store,   // the store is lost, and the log is not enough to rebuild it
};

StartKind kind_of_start(const FoundParts& found);

}  // namespace conclave::replica
