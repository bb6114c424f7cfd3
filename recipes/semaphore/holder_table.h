#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "conclave/semaphore/admission.h"
#include "conclave/store/types.h"

namespace conclave::semaphore {

// Caches the weights and slots of a semaphore's holders. The table has every holder that existed at
// revision(), and may also have some that were already released. So it can overestimate the usage,
// but an admission that is based on the table never exceeds the limit.
class HolderTable {
 public:
  HolderTable(const Keys& keys, std::int64_t revision, const std::vector<KeyValue>& holders);

  // Advances to `revision`, which must not be below revision(). `changed` must include every holder
  // that was written after revision().
  void advance(std::int64_t revision, const std::vector<KeyValue>& changed);
  // Records that a holder's key was deleted. The holder is removed from the table once advance()
  // reaches the event's revision.
  void note_deletion(const Event& event);

  // Returns the used weight and the free slots, ignoring the holders whose keys are in `released`.
  // Keys that begin with `zone_prefix` count towards Usage::zone_weight; none do if it is empty.
  Usage usage(const std::string& zone_prefix, const std::set<std::string>& released = {}) const;
  std::int64_t revision() const { return revision_; }
  std::int64_t size() const { return static_cast<std::int64_t>(entries_.size()); }

 private:
  struct Entry {
    std::int64_t weight = 0;
    std::int64_t slot = -1;
    std::int64_t create_revision = 0;
  };

  void add(const std::vector<KeyValue>& holders);

  std::size_t prefix_size_;
  std::int64_t revision_;
  std::map<std::string, Entry> entries_{};
  std::map<std::string, std::int64_t> deleted_at_{};  // the revision at which each key was deleted
};

}  // namespace conclave::semaphore
