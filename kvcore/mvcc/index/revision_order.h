#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "conclave/mvcc/index/key_entry.h"

namespace conclave::mvcc {

// A key's place in a block of the KeyTree.
struct KeySlot {
  std::uint64_t head;  // the eight bytes of the key after the block's prefix, big-endian
  KeyEntry* entry;
};

// The slots of one block, sorted by the create revision and by the mod revision of their newest
// versions. It takes two bytes for each key. Each call gets the block's slots as they are now.
class RevisionOrder {
 public:
  enum class By : std::uint8_t { create, mod };
  using Slots = std::span<const KeySlot>;
  using SlotNumber = std::uint8_t;

  // The number by which an entry is sorted. For a deleted key it is the revision of the deletion,
  // negated. So deleted keys come first, and the latest deletion is the very first.
  static std::int64_t rank(const KeyEntry& entry, By by) {
    const KeyVersion head = entry.head();
    if (head.is_deletion()) return -head.modified.main;
    return by == By::create ? head.create_revision : head.modified.main;
  }

  explicit RevisionOrder(Slots slots);

  // Call this before changed() if `slot` is new, and has moved the later slots up.
  void make_room(std::size_t slot);
  // Call this when the entry in `slot` has got a new newest version.
  void changed(Slots slots, std::size_t slot);

  // The keys that exist and have a rank from `min` to `max`, lowest rank first. Like the result of
  // deleted(), this is valid until the next change.
  std::span<const SlotNumber> between(Slots slots, By by, std::int64_t min, std::int64_t max) const;
  // The deleted keys, the latest deletion first.
  std::span<const SlotNumber> deleted() const { return {orders_[0].slots.data(), deleted_}; }

 private:
  struct Order {
    std::vector<SlotNumber> slots;
    // The ranks of the first and last existing key. They save most searches from reading entries.
    std::int64_t lowest = 0;
    std::int64_t highest = 0;
  };
  void note_bounds(Slots slots);

  std::array<Order, 2> orders_;  // indexed by `By`
  std::size_t deleted_ = 0;
};

}  // namespace conclave::mvcc
