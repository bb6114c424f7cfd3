#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "conclave/session/turn/claim_machine.h"
#include "conclave/session/turn/turn_config.h"
#include "conclave/store/store.h"
#include "conclave/store/types.h"

namespace conclave::session {

// A contender's key in one queue.
struct QueueEntry {
  std::string name;
  std::string prefix;
  std::string key;
  WatchId watch;
  // For a reader: the keys between this create revision and its own are readers. 0: not known.
  std::int64_t horizon = 0;
  bool watched = false;
  bool gone = false;  // somebody else has deleted or overwritten the key
};

// The entries of one contender, one for each of its names. It builds the transactions that enter
// and read their queues, and interprets the results. TurnMachine decides when to send them.
class QueueEntries {
 public:
  // One result of a read for each entry.
  using Reads = std::span<const OpResult>;

  // The first entry gets the watch id 0, and the others get ids from 2 on. That leaves 1 for the
  // watch of the predecessor.
  explicit QueueEntries(const TurnConfig& config);

  auto begin() { return entries_.begin(); }
  auto end() { return entries_.end(); }
  std::size_t size() const { return entries_.size(); }
  QueueEntry& operator[](std::size_t index) { return entries_[index]; }
  QueueEntry& front() { return entries_.front(); }
  const QueueEntry& front() const { return entries_.front(); }

  // Reads the queues and creates the keys, or reads the keys if they exist. Unless `is_plain` is
  // set, it creates them only if the queues are empty.
  Txn enter_txn(const TurnConfig& config, bool is_plain) const;
  // Reads the contender's keys, and then the older keys of each queue. If `debris` is not empty, it
  // first deletes that key, provided that the key has no lease.
  Txn read_txn(std::int64_t create_revision, const std::string& debris) const;
  // Makes later reads fetch more keys of each queue.
  void enlarge_pages() { page_size_ *= 8; }

  // Returns the results from `first` on, or nothing if the answer has no such results.
  Reads reads_at(const TxnResult& answer, std::size_t first) const;
  // Returns the create revision of the keys that enter_txn() has found, or 0 if there are none.
  std::int64_t found_revision(const TxnResult& answer) const;
  // Whether the contender has to wait for this older key.
  bool is_ahead(const QueueEntry& entry, const KeyValue& kv) const;
  // Returns the first such key of the page, or null.
  const KeyValue* find_ahead(const QueueEntry& entry, const GetResult& page) const;

 private:
  Get read_predecessor(const QueueEntry& entry, std::int64_t below) const;

  std::vector<QueueEntry> entries_;
  bool is_shared_;
  // Keys of nested names may sort between ours and the predecessor's, so a read fetches several.
  std::int64_t page_size_ = 4;
};

// `result` must be one of QueueEntries::Reads.
inline const GetResult& page_of(const OpResult& result) {
  return std::get<GetResult>(result);
}

}  // namespace conclave::session
