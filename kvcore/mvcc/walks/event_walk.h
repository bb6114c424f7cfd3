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

// Reads and encodes one watcher's events for a revision that is too large for a single step. It
// finds the events in the key index, so the work depends on the watcher's range and not on the size
// of the revision. It does not protect records from compaction, so stop calling step() once the
// revision is below the compact revision. The store must outlive this object.
class EventWalk {
 public:
  EventWalk(const Store& store, std::int64_t revision, WatchSpec spec)
      : store_(&store), revision_(revision), spec_(std::move(spec)) {}

  // Appends the next events to `encoded`. Returns true when all are done, or if the store fails.
  bool step(WalkBudget& budget, EncodedEvents& encoded);

  std::int64_t revision() const { return revision_; }
  const WatchSpec& spec() const { return spec_; }

 private:
  static constexpr std::size_t kGroupSize = 256;
  // Has one bit for each of kGroupSize changes with consecutive sub revisions.
  struct Group {
    std::bitset<kGroupSize> wanted;
    std::bitset<kGroupSize> deletions;
    std::bitset<kGroupSize> replaced;  // the same revision changes the key again later
  };

  bool find(WalkBudget& budget);
  void note_changes(const KeyEntry& entry);
  void encode(Revision change, bool deletion, WalkBudget& budget, EncodedEvents& encoded) const;

  const Store* store_;
  std::int64_t revision_;
  WatchSpec spec_;
  bool has_found_all_ = false;
  std::optional<std::string> next_key_;  // the key at which find() resumes
  std::map<std::size_t, Group> groups_;  // changes to encode, keyed by sub revision / kGroupSize
};

}  // namespace conclave::mvcc
