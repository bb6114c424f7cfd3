#pragma once

#include <algorithm>
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <string_view>
#include <vector>

#include "conclave/mvcc/index/key_entry.h"
#include "conclave/mvcc/index/revision_order.h"

namespace conclave::mvcc {

// The keys that a request names: one key, [begin, end), or everything from begin on, which the wire
// writes as the end "\0". The views must outlive this object.
class KeyRange {
 public:
  KeyRange(std::string_view key, std::string_view range_end)
      : begin_(key),
        end_(range_end),
        single_(range_end.empty()),
        unbounded_(range_end.size() == 1 && range_end[0] == '\0') {}

  std::string_view begin() const { return begin_; }
  // Whether `key`, which must not be below begin(), is beyond the range.
  bool is_past(std::string_view key) const {
    if (unbounded_) return false;
    return single_ ? key != begin_ : key >= end_;
  }
  bool contains(std::string_view key) const { return key >= begin_ && !is_past(key); }
  bool is_single() const { return single_; }
  // Whether no key can be in it.
  bool is_empty() const { return !single_ && !unbounded_ && end_ <= begin_; }

 private:
  std::string_view begin_;
  std::string_view end_;
  bool single_;
  bool unbounded_;
};

// Entries in the order of their keys, in sorted blocks of up to 256 and a list of the blocks. The
// tree takes about 18 bytes a key.
//
// A search reads few keys: each block knows the common prefix of its keys, and keeps the next eight
// bytes of each key beside the pointer to its entry. The list of blocks does the same with the
// blocks' first keys. Splitting a block moves part of that list; with ten million keys that is some
// 300 KB for every 128 keys inserted.
//
// Each block also knows which of its keys exist now. Keys that are made once and deleted, as locks
// have them, stay until they are compacted; a search passes over thousands of them at no cost.
//
// Not thread-safe.
class KeyTree {
 public:
  static constexpr std::size_t kSlotsMax = 256;
  static_assert(kSlotsMax - 1 <= std::numeric_limits<RevisionOrder::SlotNumber>::max());

  struct Block {
    // The eight bytes of the first key that follow the tree's common prefix.
    std::uint64_t head = 0;
    std::size_t prefix_size = 0;       // length of the common prefix of its keys
    std::vector<KeySlot> slots;        // ascending, never empty
    std::bitset<kSlotsMax> existing;   // by slot: the newest version is no deletion
    std::int64_t newest_revision = 0;  // no entry has a newer version
    // Null until a RevisionSearch needs it, and again after a split, a merge or an erasure.
    mutable std::unique_ptr<RevisionOrder> order;

    std::string_view first_key() const { return slots.front().entry->key(); }
    std::size_t lower_bound(std::string_view key) const;
    void set_prefix(std::size_t size);
    void tighten_prefix();
    void note_newest(std::size_t slot);
  };

  KeyTree() = default;
  KeyTree(KeyTree&& other) noexcept;
  KeyTree& operator=(KeyTree&& other) noexcept;
  ~KeyTree();

  // The position of a key, or where it would be inserted. Valid until the tree changes.
  struct Place {
    std::size_t block;
    std::size_t slot;  // the first slot whose key is not below; may be one past the block's last
    KeyEntry* entry;   // null: the key is not there
  };
  Place locate(std::string_view key) const;

  KeyEntry* find(std::string_view key) const { return locate(key).entry; }
  // Inserts an entry at the place that locate() returned for its key. The key must not be in the
  // tree yet.
  KeyEntry& insert(Place place, KeyEntry::Owner entry);
  // Must be called when the entry at `place` has got a new newest version.
  void changed(Place place);
  void erase(const KeyEntry& entry);
  std::size_t size() const { return size_; }
  // What a visit of the keys that exist now would cost: 1 for each of them, and for each block that
  // has none. Looks at blocks, not at keys, and stops once it has reached `max`.
  std::size_t weigh(const KeyRange& range, std::size_t max) const;

  // Calls visit(std::string_view key, const KeyEntry&) in key order until it returns false. `visit`
  // must not change the tree.
  template <class Visit>
  void visit(const KeyRange& range, Visit&& visit) const {
    const Place start = locate(range.begin());
    std::size_t slot = start.slot;
    for (std::size_t block = start.block; block < blocks_.size(); ++block, slot = 0) {
      const std::vector<Slot>& slots = blocks_[block].slots;
      for (; slot < slots.size(); ++slot) {
        const KeyEntry& entry = *slots[slot].entry;
        if (range.is_past(entry.key()) || !visit(entry.key(), entry)) return;
      }
    }
  }

  // What `on_block` tells visit_at() to do with a block whose keys all lie in the range.
  enum class Next : std::uint8_t { visit, skip, stop };
  struct TakesNone {
    bool operator()(const Block&) const { return false; }
  };
  // As visit(), but passes over keys that are known not to exist at `revision`. Before each block
  // that has not changed since `revision`, it calls on_block(std::string_view first_key,
  // std::size_t existing), which decides about the whole block. Before it would visit a block
  // that lies in the range, changed or not, it skips that block if takes(const Block&) is true.
  template <class Visit, class OnBlock, class Takes = TakesNone>
  void visit_at(std::int64_t revision, const KeyRange& range, Visit&& visit, OnBlock&& on_block,
                Takes&& takes = {}) const {
    const Place start = locate(range.begin());
    if (range.is_single()) {
      if (start.entry != nullptr) visit(start.entry->key(), *start.entry);
      return;
    }
    std::size_t slot = start.slot;
    for (std::size_t index = start.block; index < blocks_.size(); ++index, slot = 0) {
      const Block& block = blocks_[index];
      const std::vector<Slot>& slots = block.slots;
      if (slot == 0 && range.is_past(block.first_key())) return;
      const bool unchanged = block.newest_revision <= revision;
      if (slot == 0 && !range.is_past(slots.back().entry->key())) {
        const Next next =
            unchanged ? on_block(block.first_key(), block.existing.count()) : Next::visit;
        if (next == Next::stop) return;
        if (next == Next::skip || takes(block)) continue;
      }
      for (; slot < slots.size(); ++slot) {
        if (unchanged && !block.existing[slot]) continue;
        const KeyEntry& entry = *slots[slot].entry;
        if (range.is_past(entry.key()) || !visit(entry.key(), entry)) return;
      }
    }
  }
  template <class Visit>
  void visit_all(Visit&& visit) const {
    for (const Block& block : blocks_) {
      for (const Slot& slot : block.slots) visit(slot.entry->key(), *slot.entry);
    }
  }

 private:
  using Slot = KeySlot;

  std::size_t block_of(std::string_view key) const;
  void share_prefix(std::string_view key);
  void split(std::size_t block);
  void merge_small(std::size_t block);

  std::vector<Block> blocks_;
  std::size_t prefix_size_ = 0;  // length of the common prefix of all keys
  std::size_t size_ = 0;
};

}  // namespace conclave::mvcc
