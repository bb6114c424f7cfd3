#pragma once

#include <cstdint>

#include "conclave/raft/types.h"

namespace conclave::replica {

// What a starting member finds on its disk.
//
// A first start writes the log, then the store, then the file with the identity, each durably. So
// whatever lacks a part that comes earlier in this order has lost it.
struct FoundParts {
  bool has_log = false;
  // There are other files that a member writes only after its log: identity, store, marks.
  bool has_later_files = false;
  raft::Index stored_index = 0;  // 0: the store is missing or empty
  raft::Index log_begins_after = 0;
  bool knows_founders = false;  // the log is a founder's first, and the other founders are known
  bool joined = false;          // the member gets its first state from a leader
  bool repairs = false;         // its damaged data were put aside; see recovery.h
  bool installs = false;        // a snapshot was about to replace store and log
};

enum class StartKind : std::uint8_t {
  first,        // the member has never been here
  resume,       // nothing is lost; the store may still wait for its first snapshot
  build_store,  // the log holds everything since the founding: rebuild_store() of cluster_start.h
  lost_log,     // and with it votes, and entries that were acknowledged
  lost_store,   // and the log does not hold all that it had
};

// Decides how a member starts. The server and the simulation both ask this.
StartKind kind_of_start(const FoundParts& found);

}  // namespace conclave::replica
