#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "conclave/session/turn/claim_machine.h"
#include "conclave/session/turn/turn_config.h"

namespace conclave::session {

// The results of a transaction's reads: one GetResult for each of the contender's queues.
using Reads = std::span<const OpResult>;

struct OwnKey {
  enum class State : std::uint8_t { unwatched, watched, lost };

  std::string name;
  std::string prefix;
  std::string key;
  WatchId watch;
  State state = State::unwatched;
  // Used by shared locks. The keys between this create revision and our key do not block us, so the
  // next read of the queue skips them. 0 means that no keys are skipped, and 1 that all are.
  std::int64_t skip_above = 0;
};

// The nearest older key that a contender has to wait for.
struct Predecessor {
  const std::string& key;
  const OwnKey& own;  // the contender's key in the same queue
  const GetResult& older_keys;
  bool far;  // true if at least one more contender is ahead of `key`
};

// A contender loses its key if somebody deletes the key, or overwrites it without a lease.
enum class KeyLoss : std::uint8_t { deleted, overwritten };
std::optional<KeyLoss> key_loss_in(std::span<const Event> events);

inline Watch watch_of_key(std::string key, std::int64_t after) {
  return {.key = std::move(key), .start_revision = after + 1, .seen_revision = after};
}

// The keys of one contender, one for each lock that it takes. This class builds the requests that
// create, read, watch and remove the keys, and interprets the responses. TurnMachine sends the
// requests.
class ContenderKeys {
 public:
  ContenderKeys(const TurnConfig& config, std::vector<ClaimAction>& actions);

  std::size_t size() const { return keys_.size(); }
  OwnKey& operator[](std::size_t index) { return keys_[index]; }
  const OwnKey& front() const { return keys_.front(); }
  void list(KeySet& keys) const {
    for (const OwnKey& own : keys_) keys.insert(own.key);
  }
  Result<void> check_names() const;

  // Returns a transaction that reads the queues and creates our keys. If our keys already exist,
  // the transaction only reads them, so it is safe to retry after a lost response.
  Txn create_txn(bool needs_empty_queue) const;
  // Returns our queue's prefix if TxnMerger may merge create_txn() with other requests. Returns ""
  // if our compare is likely to fail, because then all the merged requests would have to be resent.
  std::string queue_to_merge(bool needs_empty_queue) const;
  void note_create_response(const TxnResult& response);
  void note_create_error(const Error& error);
  void note_unanswered_create() { creation_ = Creation::unanswered; }
  // A restored backup can bring back old keys with the same names as ours. This method deletes such
  // keys, and returns true if it found any. We cannot adopt an old key, because its value may say
  // "shared" while we want an exclusive lock.
  bool remove_restored(const TxnResult& response);
  std::int64_t create_revision() const { return create_revision_; }  // 0 if not known yet

  // Builds a transaction that reads our keys and the older keys in each queue. split_read() splits
  // the answer into these two groups.
  Txn read_txn(bool serializable = false);
  std::pair<Reads, Reads> split_read(const TxnResult& response) const;
  // Returns one result per queue, starting at index `first`, or an empty span if any is missing.
  Reads reads_at(const TxnResult& response, std::size_t first) const;
  std::optional<KeyLoss> loss_shown_by(const OpResult& own_key) const;
  std::optional<Predecessor> find_predecessor(Reads queues);
  // Call this if no predecessor was found. Returns true if another read_txn() is needed, either to
  // read more of the older keys, or to delete a former holder's key that has no lease.
  bool needs_another_read(Reads queues);
  // Call this after the search for a predecessor. A reader that has scanned many readers stores
  // `skip_above` in its key, to shorten later scans. Returns true if read_txn() will write it.
  bool plan_note();
  bool predecessor_has_left(const std::vector<Event>& events) const;

  void start_watches(std::int64_t after);
  void stop_watches() {
    for (const OwnKey& own : keys_) actions_.emplace_back(StopWatch{own.watch});
  }
  OwnKey* watched_by(WatchId watch);

  // Marks the key as lost, deletes it if it may still exist, and returns the error for the user.
  Error note_loss(OwnKey& own, KeyLoss loss);
  std::size_t lost_count() const { return lost_count_; }
  void remove();
  void remove_if_created();
  void forbid_reuse() { keys_not_reusable_ = true; }
  // Returns true if the session may use these key names again for a later acquisition.
  bool are_reusable() const;

 private:
  // `unanswered` means that a request to create the keys got no answer. We never leave that state,
  // because the store may apply the request at any later time.
  enum class Creation : std::uint8_t { not_created, created, unanswered };

  bool is_uncertain() const { return creation_ == Creation::unanswered; }
  Get read_older_keys(const OwnKey& own, std::int64_t max_create_revision) const;
  bool must_wait_for(const OwnKey& own, const KeyValue& kv) const;

  const TurnConfig& config_;
  std::vector<ClaimAction>& actions_;
  std::vector<OwnKey> keys_;
  Creation creation_ = Creation::not_created;
  std::int64_t create_revision_ = 0;
  std::size_t lost_count_ = 0;
  bool keys_not_reusable_ = false;
  bool writes_note_ = false;
  // The number of keys per read. It is more than 1 because keys of nested locks ("a/b" inside "a")
  // may lie between our key and its predecessor.
  static constexpr std::int64_t kFirstPageSize = 4;
  std::int64_t page_size_ = kFirstPageSize;
  std::string debris_;  // a former holder's key without a lease, which the next read_txn() deletes
};

}  // namespace conclave::session
