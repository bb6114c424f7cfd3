#pragma once

#include <cstdint>
#include <optional>

#include "conclave/base/clock.h"
#include "conclave/replica/storage/revision_times.h"

namespace conclave::replica {

// How much history automatic compaction keeps.
struct HistoryRetention {
  Duration age{};              // keep revisions that are younger; zero: no such limit
  std::int64_t revisions = 0;  // keep only this many; zero: no such limit
  // Once the store is half full, the compactor shortens `age` in proportion to the free space, but
  // not below a minute.
  bool yields_to_quota = false;
};

// Decides when the leader proposes a compaction, and up to which revision. It measures ages in
// cluster time (RevisionTimes), so they survive a leader change, and revisions do not age while
// there is no leader.
class AutoCompactor {
 public:
  struct StoreState {
    std::int64_t current_revision = 0;
    std::int64_t compact_revision = 0;
    std::uint64_t used_bytes = 0;
    std::uint64_t quota_bytes = 0;
  };

  explicit AutoCompactor(HistoryRetention retention) : retention_(retention) {}

  // Returns the revision to compact to, if a compaction is due. Compactions are at least a tenth of
  // the retained age apart, or 10 s if no age is set. `now_ms`: cluster time.
  std::optional<std::int64_t> due(std::int64_t now_ms, const RevisionTimes& times,
                                  const StoreState& store);

 private:
  std::int64_t kept_ms(const StoreState& store) const;

  const HistoryRetention retention_;
  std::optional<std::int64_t> last_ms_;  // the time of the last compaction
};

}  // namespace conclave::replica
