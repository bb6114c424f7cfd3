#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <limits>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/mvcc/index/key_entry.h"
#include "conclave/mvcc/index/key_tree.h"
#include "conclave/mvcc/revision.h"

namespace conclave::mvcc {

// The revisions of every key: the live state and the history since the last compaction. With it,
// counting, keys-only reads, compares and most sorts never read a value.
//
// A key of up to 16 bytes takes about 85 bytes in all; each older version takes 48 more until it is
// compacted away. Not thread-safe.
class KeyIndex {
 public:
  using Entry = KeyEntry;

  // The live version of the key, or null.
  const Entry* find_live(std::string_view key) const;
  // The version that a reader at `revision` sees.
  std::optional<KeyVersion> find(std::string_view key, std::int64_t revision) const;

  // Calls visit(std::string_view key, const Entry&) in key order until it returns false. `visit`
  // must not change the index.
  template <class Visit>
  void visit(const KeyRange& range, Visit&& visit) const {
    tree_.visit(range, std::forward<Visit>(visit));
  }
  // As visit(), but only for the keys that exist now.
  template <class Visit>
  void visit_live(const KeyRange& range, Visit&& visit) const {
    const auto on_block = [](std::string_view, std::size_t existing) {
      return existing == 0 ? KeyTree::Next::skip : KeyTree::Next::visit;
    };
    const auto on_key = [&visit](std::string_view key, const Entry& entry) {
      return !entry.is_live() || visit(key, entry);
    };
    tree_.visit_at(std::numeric_limits<std::int64_t>::max(), range, on_key, on_block);
  }
  // As KeyTree::visit_at().
  template <class... Callbacks>
  void visit_at(std::int64_t revision, const KeyRange& range, Callbacks&&... callbacks) const {
    tree_.visit_at(revision, range, std::forward<Callbacks>(callbacks)...);
  }
  template <class Visit>
  void visit_all(Visit&& visit) const {
    tree_.visit_all(std::forward<Visit>(visit));
  }

  // Adds a version; they must come in the order of their revisions. Returns the lease of the
  // version before, or 0.
  std::int64_t add(std::string_view key, const KeyVersion& version, std::int64_t lease,
                   std::uint64_t value_bytes = 0);

  // As KeyTree::weigh().
  std::size_t weigh(const KeyRange& range, std::size_t max) const {
    return tree_.weigh(range, max);
  }

  // The number of keys. A deleted key counts until its deletion is compacted away.
  std::size_t size() const { return tree_.size(); }

  // Whether there are versions that no reader at or above `compacted` can see. A deletion made at
  // `compacted` itself is kept, because a watch may start there.
  bool removal_pending(std::int64_t compacted) const;
  struct Removed {
    Revision revision;
    bool deletion;
  };
  // Removes versions that no reader at or above `compacted` can see, and returns them. Stops after
  // about `max` steps of work.
  std::vector<Removed> remove_compacted(std::int64_t compacted, std::size_t max);

 private:
  // An entry may be erased only when its last version, a deletion, is removed and superseded_ does
  // not refer to it any more.
  struct Superseded {
    std::int64_t due;  // the successor's main revision; the version can go once that is compacted
    Entry* entry;
  };
  struct Deletion {
    Revision revision;  // can go once a later main revision is compacted
    Entry* entry;
  };

  // Removes the entry's versions that nobody can see. Returns false if it reached `max` before the
  // last of them.
  static bool prune(Entry& entry, std::int64_t compacted, std::size_t max,
                    std::vector<Removed>& removed);

  KeyTree tree_;
  std::deque<Superseded> superseded_;  // ascending
  std::deque<Deletion> deletions_;     // ascending
};

}  // namespace conclave::mvcc
