#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "conclave/mvcc/walks/walk.h"
#include "conclave/mvcc/watch_hub.h"

namespace conclave::mvcc {

// Reads and encodes, in steps, the events that one watcher gets of a revision that is too long for
// one step. It looks for them in the key index, so the work follows the watcher's range and not the
// length of the revision. It holds no records: make no further step once the revision is below the
// compact revision. The store must outlive it.
class EventWalk {
 public:
  EventWalk(const Store& store, std::int64_t revision, WatchSpec spec)
      : store_(&store), revision_(revision), spec_(std::move(spec)) {}

  // Appends the next events to `encoded`. Returns true after the last one, or if the store fails.
  bool step(WalkBudget& budget, EncodedEvents& encoded);

  std::int64_t revision() const { return revision_; }
  const WatchSpec& spec() const { return spec_; }

 private:
  static constexpr std::size_t kGroupSize = 256;
  // Changes with consecutive sub revisions.
  struct Group {
    std::bitset<kGroupSize> wanted;
    std::bitset<kGroupSize> deletions;
    std::bitset<kGroupSize> replaced;  // by a later change of the same revision
  };

  bool find(WalkBudget& budget);
  void note_changes(const KeyEntry& entry);
  void encode(Revision change, bool deletion, WalkBudget& budget, EncodedEvents& encoded) const;

  const Store* store_;
  std::int64_t revision_;
  WatchSpec spec_;
  bool has_found_all_ = false;
  std::optional<std::string> next_key_;  // at which find() goes on
  std::map<std::size_t, Group> groups_;  // by sub revision / kGroupSize; what is not encoded yet
};

}  // namespace conclave::mvcc
