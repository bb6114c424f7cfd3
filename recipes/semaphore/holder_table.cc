#include "conclave/semaphore/holder_table.h"

#include <algorithm>

#include "conclave/base/check.h"

namespace conclave::semaphore {

HolderTable::HolderTable(const Keys& keys, std::int64_t revision,
                         const std::vector<KeyValue>& holders)
    : prefix_size_(keys.holders.size()), revision_(revision) {
  add(holders);
}

void HolderTable::add(const std::vector<KeyValue>& holders) {
  for (const KeyValue& kv : holders) {
    // Keep a malformed key (no "ZONE/") with weight 0, so that size() matches the store's count.
    Entry entry{.create_revision = kv.create_revision};
    if (kv.key.find('/', prefix_size_) != std::string::npos) {
      entry.weight = weight_of(kv.value);
      entry.slot = slot_of(kv.value);
    }
    entries_.insert_or_assign(entries_.end(), kv.key, entry);
  }
}

void HolderTable::advance(std::int64_t revision, const std::vector<KeyValue>& changed) {
  CONCLAVE_CHECK(revision >= revision_, "a table of holders cannot go back");
  revision_ = revision;
  add(changed);
  std::erase_if(deleted_at_, [this](const auto& deletion) {
    const auto& [key, deleted_at] = deletion;
    if (deleted_at > revision_) return false;
    // A delayed request may have created the key again after its deletion.
    const auto entry = entries_.find(key);
    if (entry != entries_.end() && entry->second.create_revision < deleted_at) {
      entries_.erase(entry);
    }
    return true;
  });
}

void HolderTable::note_deletion(const Event& event) {
  if (event.type != Event::Type::erase) return;
  std::int64_t& deleted_at = deleted_at_[event.kv.key];
  deleted_at = std::max(deleted_at, event.kv.mod_revision);
}

Usage HolderTable::usage(const std::string& zone_prefix,
                         const std::set<std::string>& released) const {
  Usage usage{.revision = revision_, .free_slots = {}};
  // Track kLargestBatch more slots than there are holders, so that we find that many free slots.
  std::vector<int> holders_of_slot(entries_.size() + kLargestBatch);
  const auto count = [&](const std::string& key, const Entry& entry, int sign) {
    usage.weight += sign * entry.weight;
    if (!zone_prefix.empty() && key.starts_with(zone_prefix)) {
      usage.zone_weight += sign * entry.weight;
    }
    if (entry.slot >= 0 && entry.slot < std::ssize(holders_of_slot)) {
      holders_of_slot[static_cast<std::size_t>(entry.slot)] += sign;
    }
  };
  for (const auto& [key, entry] : entries_) count(key, entry, 1);
  for (const std::string& key : released) {
    if (const auto entry = entries_.find(key); entry != entries_.end()) {
      count(key, entry->second, -1);
    }
  }
  usage.free_slots.reserve(kLargestBatch);
  for (std::size_t slot = 0; usage.free_slots.size() < kLargestBatch; ++slot) {
    if (holders_of_slot[slot] == 0) usage.free_slots.push_back(static_cast<std::int64_t>(slot));
  }
  return usage;
}

}  // namespace conclave::semaphore
