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
  // A reader uses this to skip other readers: every key between this create revision and ours is
  // known to be a reader's. 0 means that nothing can be skipped.
  std::int64_t skip_above = 0;
};

// The nearest older key that a contender has to wait for.
struct Predecessor {
  const std::string& key;
  const OwnKey& own;  // the contender's key in the same queue
  const GetResult& older_keys;
  bool far;  // true if at least one more contender is ahead of `key`
};

// How a contender can lose its key. An overwritten key still exists, but has no lease.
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
  // Returns SendTxn::queue for create_txn(), or "" if TxnMerger must not merge the request. A
  // compare that is likely to fail rules out merging, as all merged requests would be sent again.
  std::string queue_to_merge(bool needs_empty_queue) const;
  void note_create_answer(const TxnResult& answer);
  void note_create_error(const Error& error);
  void note_unanswered_create() { creation_ = Creation::unanswered; }
  // Removes keys that have the same names as ours but that we did not create. Returns true if there
  // were any. A restored backup can bring back such keys, and we cannot adopt them, because their
  // earlier owner may have been a reader.
  bool remove_restored(const TxnResult& answer);
  std::int64_t create_revision() const { return create_revision_; }  // 0: unknown

  // Builds a read of our keys and of the older keys in each queue. split_read() splits the answer.
  Txn read_txn(bool serializable = false);
  std::pair<Reads, Reads> split_read(const TxnResult& answer) const;
  // Returns one result per queue, starting at index `first`, or an empty span if any is missing.
  Reads reads_at(const TxnResult& answer, std::size_t first) const;
  std::optional<KeyLoss> loss_shown_by(const OpResult& own_key) const;
  std::optional<Predecessor> find_predecessor(Reads queues);
  // Call this if no predecessor was found. Returns true if some older keys are still unread, or if
  // a former holder's key must be deleted first (see is_debris()). The next read_txn() does that.
  bool needs_another_read(Reads queues);
  bool predecessor_has_left(const std::vector<Event>& events) const;

  void start_watches(std::int64_t after);
  void stop_watches() {
    for (const OwnKey& own : keys_) actions_.emplace_back(StopWatch{own.watch});
  }
  OwnKey* watched_by(WatchId watch);

  // Marks the key as lost, removes what may be left of it, and returns the error for the user.
  Error note_loss(OwnKey& own, KeyLoss loss);
  std::size_t lost_count() const { return lost_count_; }
  void remove();
  void remove_if_created();
  void forbid_reuse() { keys_not_reusable_ = true; }
  // Whether the session's next contender may use the same keys.
  bool are_reusable() const;

 private:
  // `unanswered` is final, because a request that got no response may create the keys at any time.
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
  // The number of keys per read. A single key would not be enough, because keys of nested locks
  // ("a/b" inside "a") may lie between our key and its predecessor.
  std::int64_t page_size_ = 4;
  std::string debris_;  // a former holder's key without a lease, which the next read_txn() deletes
};

}  // namespace conclave::session
